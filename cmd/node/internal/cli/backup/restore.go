package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/cmd/node/internal/cli/flagvalue"
	"floe/cmd/node/internal/cli/outfile"
	"floe/fsm"
	"floe/transport/http/api"
)

func restoreCommand() *command.Spec {
	return &command.Spec{Name: "restore", Args: "FILE|-", Min: 1, Max: 1, HasJSON: true, Slow: true,
		Short: "restore a backup into a cluster or a stopped node",
		Long: `Restore a backup atomically into a cluster that has had no changes yet, or with
--replace into any. The cluster keeps its id and its nodes.

With --data, restore into the directory of a stopped node, and set its old state
aside. Do that on every node, then start them: they bootstrap a new cluster that
has the backup before its first client.

The target gets the backup's tokens, grants and revocations, unless its own
continue them. If its own are unrelated, the restore needs --with-access.

If it finds the backup's cluster running, the restored one is in standby.
Otherwise, taking over that cluster's RMR applications, Ice subscribers and links
needs --take-over, or a yes on a terminal. Rehearse with --standby. A truncated or
corrupt file changes nothing. If FILE is -, the backup is read from standard input.`,
		Flags: func(f *pflag.FlagSet) {
			f.Bool("with-access", false,
				"add the backup's tokens and grants even to newer or unrelated ones; with =false, leave them out")
			command.AddDataDirFlag(f, "restore into the data directory `DIR` of a stopped node")
			f.Bool("replace", false, "replace the state of a cluster that is in use, after listing and saving it")
			f.Var(flagvalue.Text(""), "save", "new `FILE` for the state that --replace replaces; by default before-restore-TIME.backup")
			command.AddDiffFlag(f)
			f.Bool("yes", false, "do not ask before replacing a state or widening access")
			f.Bool("take-over", false, "take over the RMR applications, Ice subscribers and links of the backup's cluster, which is gone")
			f.Bool("standby", false, "leave the clients of the backup's cluster alone, even if it does not respond")
			f.Var(flagvalue.Text(""), "flags-in", "the `PLACE` that a refusal names for adding a flag, such as a value of a Helm chart")
			for _, name := range []string{"replace", "save", "yes", "take-over"} {
				flagvalue.MarkNotInherited(f, name)
			}
		},
		Example: "floe restore floe-2026-11-30.backup",
		Run:     runRestore}
}

// restoreResult is the JSON output of floe restore.
type restoreResult struct {
	api.Restored
	// Saved is the file or directory that has the replaced state.
	Saved string `json:"saved,omitempty"`
}

func runRestore(ctx context.Context, s *command.Session, c *command.Call) error {
	offline := command.UsesDataDir(c.Flags)
	switch {
	case offline && c.Bool("replace"):
		return command.Usagef("--replace is for a running cluster; --data always sets the old state aside")
	case c.Flags.Changed("save") && !c.Bool("replace"):
		return command.Usagef("--save needs --replace")
	case c.Bool("take-over") && c.Bool("standby"):
		return command.Usagef("--take-over and --standby are mutually exclusive")
	}
	file, err := readBackup(ctx, s, c.Args[0])
	if errors.As(err, new(*badBackupError)) {
		return fmt.Errorf("%w; nothing was changed", err)
	} else if err != nil {
		return err
	}
	if c.Args[0] == "-" {
		defer askOnControllingTerminal(s)()
	}
	var result restoreResult
	switch {
	case offline:
		result, err = restoreIntoDir(ctx, s, c, file, c.Text("data"))
	case c.Bool("replace"):
		result, err = restoreReplacing(ctx, s, c, file)
	default:
		result.Restored, err = restoreIntoNew(ctx, s, c, file)
	}
	if err != nil || c.DryRun() {
		return err
	}
	defer warnOfRestoredAccess(s, c, file.header, result.Access)
	return s.Print(result, func() { printRestored(s, c, result) })
}

// needsFlag adds to a refusal where to put the flag that it names.
func needsFlag(c *command.Call, refusal error) error {
	if place := c.Text("flags-in"); place != "" {
		return fmt.Errorf("%w; put the flag in %s", refusal, place)
	}
	return refusal
}

func (f backupFile) open() io.Reader { return bytes.NewReader(f.data) }

func printRestored(s *command.Session, c *command.Call, r restoreResult) {
	s.Linef("restored from cluster %s at index %d into %s", r.From, r.FromIndex, cmp.Or(c.Text("data"), "cluster "+r.ClusterID))
	s.Linef("%s", contentText(r.Topics, r.Links, r.Subscribers, r.Groups, r.Routes, r.MEIDs))
	s.Linef("digest %s", r.Digest)
	if a := r.Access; a != nil && a.Tokens+a.Grants+len(a.Skipped) > 0 {
		s.Linef("restored %s", accessText(a.Tokens, a.Grants))
		s.PrintEach("kept this cluster's own %s", a.Skipped)
	}
	if r.Saved != "" {
		s.Linef("the replaced state is in %s", r.Saved)
	}
	if t := r.Takeover; t != nil {
		printTakeover(s, *t)
		printUnknownApps(s, r.Restored)
	}
	if command.UsesDataDir(c.Flags) {
		s.Linef("restore the same file on any other node of the new cluster, then start them all")
	}
}

// restoreReplacing lists and saves the state of a running cluster, and then replaces it.
func restoreReplacing(ctx context.Context, s *command.Session, c *command.Call, file backupFile) (result restoreResult, err error) {
	content, err := file.state()
	if err != nil {
		return result, fmt.Errorf("%w; nothing was changed", err)
	}
	var planned api.Plan
	plan := func() (command.Preview, error) {
		current, err := currentState(ctx, s)
		if err == nil {
			planned, err = planRestore(ctx, s, c, file, true)
		}
		if err != nil {
			return command.Preview{}, err
		}
		after := current
		if takesAccess(c, planned.Access) {
			after, err = fsm.CommitRestore{Access: true}.Preview(current, content)
			if err != nil {
				return command.Preview{}, err
			}
		}
		planned.Warnings = append(planned.Warnings, keptAccessWarnings(file.header, current, content, after)...)
		p := restorePreview(c, planned, command.AskAlways, func(s *command.Session) { printReplaced(s, current, content, planned) })
		p.Value = replacementOf(current, content, planned)
		return p, checkTakeover(s, c, planned)
	}
	commit := func(bool) error {
		result.Saved = cmp.Or(c.Text("save"), "before-restore-"+time.Now().UTC().Format("20060102T150405.000Z")+".backup")
		err := outfile.Create(result.Saved, func(to io.Writer) error { // clients may have made changes during the question
			_, _, err := s.Client.Backup(ctx, to)
			return err
		})
		if err != nil {
			return fmt.Errorf("save the current state (see --save): %w; nothing was changed", err)
		}
		result.Restored, err = restoreAsPlanned(ctx, s, c, file, planned)
		if refusal, _ := errors.AsType[*api.Error](err); refusal != nil && refusal.Kind == api.Changed {
			return errors.Join(err, os.Remove(result.Saved)) // nothing was replaced, and the next attempt needs the name
		}
		if err != nil {
			console.Fprintf(s.Err, "the earlier state is in %s\n", result.Saved)
		}
		return err
	}
	err = s.RunFlow(c, command.Flow{Plan: plan, AlwaysPlans: true, Commit: commit})
	return result, err
}

func currentState(ctx context.Context, s *command.Session) (*fsm.View, error) {
	var data bytes.Buffer
	header, _, err := s.Client.Backup(ctx, &data)
	if err != nil {
		return nil, err
	}
	return backupFile{header, data.Bytes()}.state()
}

// askOnControllingTerminal reads answers from the terminal that shows stderr, if there is one, until release is called.
func askOnControllingTerminal(s *command.Session) (release func()) {
	if !console.WritesToTerminal(s.Err) {
		return func() {}
	}
	tty, err := os.Open("/dev/tty")
	if err != nil {
		return func() {}
	}
	s.In = console.ControllingTerminal{File: tty}
	return func() { tty.Close() }
}
