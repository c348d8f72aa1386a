package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/fsm"
	"floe/transport/http/backup"
)

func inspectCommand() *command.Spec {
	return &command.Spec{Name: "inspect", Parent: "backup", Args: "FILE|-", Min: 1, Max: 1, Local: true, HasJSON: true,
		Short: "verify a backup and describe it, without a node",
		Long: `Verify a backup and print its origin and content. The command checks the checksum,
decodes the complete state and compares its digest, as a restore does. The exit code
is 1 if the backup cannot be restored. If FILE is -, it reads standard input.`,
		Example: "gzip -dc floe.backup.gz | floe backup inspect -",
		Run:     runInspect}
}

func runInspect(ctx context.Context, s *command.Session, c *command.Call) error {
	file, err := readBackup(ctx, s, c.Args[0])
	if err != nil {
		return err
	}
	name, h := console.StreamName(c.Args[0], "standard input"), file.header
	if _, err := file.state(); err != nil {
		return &badBackupError{name, err}
	}
	result := backupResult{File: c.Args[0], Bytes: int64(len(file.data)), Header: h}
	return s.Print(result, func() {
		s.Linef("%s: %s, valid", name, console.SizeText(result.Bytes))
		s.Linef("taken at %s on node %s, floe %s, cluster version %d", h.Time, h.Node, h.Program, h.ClusterVersion)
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
