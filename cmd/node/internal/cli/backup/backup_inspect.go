package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"floe/fsm"
	"floe/transport/http/backup"
)

func inspectCommand() *command {
	return &command{name: "inspect", parent: "backup", args: "FILE|-", min: 1, max: 1, local: true, hasJSON: true,
		short: "verify a backup and describe it, without a node",
		long: `Verify a backup and print its origin and content. The command checks the checksum,
decodes the complete state and compares its digest, as a restore does. The exit code
is 1 if the backup cannot be restored. If FILE is -, it reads standard input.`,
		example: "gzip -dc floe.backup.gz | floe backup inspect -",
		run:     runInspect}
}

func runInspect(ctx context.Context, s *session, c *call) error {
	file, err := readBackup(ctx, s, c.args[0])
	if err != nil {
		return err
	}
	name, h := streamName(c.args[0], "standard input"), file.header
	if _, err := file.state(); err != nil {
		return &badBackupError{name, err}
	}
	result := backupResult{c.args[0], int64(len(file.data)), h}
	return s.print(result, func() {
		s.linef("%s: %s, valid", name, sizeText(result.Bytes))
		s.linef("taken at %s on node %s, floe %s, cluster version %d", h.Time, h.Node, h.Program, h.ClusterVersion)
		printBackupContent(s, h)
	})
}

// state decodes the state, and compares its digest with the header's.
func (f backupFile) state() (*fsm.View, error) {
	if f.header.ClusterVersion > fsm.ProgramVersion {
		return nil, fmt.Errorf("%w (cluster version %d, known is %d)",
			backup.ErrNewer, f.header.ClusterVersion, fsm.ProgramVersion)
	}
	_, content, err := backup.Content(f.data)
	if err != nil {
		return nil, err
	}
	v, err := fsm.ReadBackup(bytes.NewReader(content))
	if refusal, ok := errors.AsType[*fsm.Refusal](err); ok {
		return nil, fmt.Errorf("%w: %s", backup.ErrDamaged, refusal.Detail)
	} else if err != nil {
		return nil, err
	}
	if v.Digest().String() != f.header.Digest {
		return nil, fmt.Errorf("%w: its content does not match the digest in its header", backup.ErrDamaged)
	}
	return v, nil
}

// inspectAsFile rewrites "backup inspect" without a further argument, so that it saves a backup to the file inspect, as
// it did before the subcommand existed.
func inspectAsFile(root *cobra.Command, args []string) []string {
	cmd, rest, err := root.Find(args)
	if err != nil || cmd.CommandPath() != "floe backup inspect" {
		return args
	}
	flags, names, _ := splitArgs(cmd.Parent(), rest)
	if len(names) > 0 || slices.Contains(flags, "--help") || slices.Contains(flags, "-h") {
		return args
	}
	return slices.Concat([]string{"backup"}, flags, []string{"--", "inspect"})
}
