package cli

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/pflag"

	"floe/fsm"
	"floe/transport/http/api"
)

func restoreCommand() *command {
	return &command{name: "restore", args: "FILE|-", min: 1, max: 1, hasJSON: true, slow: true,
		short: "restore a backup into a cluster or a stopped node",
		long: `Restore a backup atomically into a cluster that has had no changes yet, or with
--replace into any. The cluster keeps its id and its nodes.

With --data, restore into the directory of a stopped node, and set its old state
aside. Do that on every node, then start them: they bootstrap a new cluster that
has the backup before its first client.

Always rehearse with --standby, which leaves the clients of the backup's cluster
alone. Without it, the restored cluster takes them over unless it finds that
cluster running; on a terminal it asks first. A truncated or corrupt file changes
nothing. Tokens and grants are restored only with --with-access. If FILE is -, the
backup is read from standard input.`,
		flags: func(f *pflag.FlagSet) {
			f.Bool("with-access", false,
				"also restore the token hashes and grants; those that the cluster has take precedence")
			addDataDirFlag(f, "restore into the data directory `DIR` of a stopped node")
			f.Bool("replace", false, "replace the state of a cluster that is in use, after listing and saving it")
			f.Var(newText(""), "save", "new `FILE` for the state that --replace replaces; by default before-restore-TIME.backup")
			addDiffFlag(f)
			f.Bool("yes", false, "do not ask before replacing a state, widening access or taking over RMR applications")
			f.Bool("standby", false, "be in standby even if the backup's cluster does not respond")
			for _, name := range []string{"replace", "save", "yes"} {
				markNotInherited(f, name)
			}
		},
		example: "floe restore floe-2026-11-30.backup",
		run:     runRestore}
}

// restoreResult is the JSON output of floe restore.
type restoreResult struct {
	api.Restored
	// Saved is the file or directory that has the replaced state.
	Saved string `json:"saved,omitempty"`
}

func runRestore(ctx context.Context, s *session, c *call) error {
	offline := usesDataDir(c.flags)
	switch {
	case offline && c.bool("replace"):
		return usagef("--replace is for a running cluster; --data always sets the old state aside")
	case c.flags.Changed("save") && !c.bool("replace"):
		return usagef("--save needs --replace")
	}
	file, err := readBackup(ctx, s, c.args[0])
	if errors.As(err, new(*badBackupError)) {
		return fmt.Errorf("%w; nothing was changed", err)
	} else if err != nil {
		return err
	}
	if c.args[0] == "-" {
		defer s.askOnControllingTerminal()()
	}
	var result restoreResult
	switch {
	case offline:
		result, err = restoreIntoDir(ctx, s, c, file, c.text("data"))
	case c.bool("replace"):
		result, err = restoreReplacing(ctx, s, c, file)
	default:
		result.Restored, err = restoreIntoNew(ctx, s, c, file)
	}
	if refused, ok := errors.AsType[*api.Error](err); ok && refused.Kind == api.BadRequest && c.bool("standby") {
		return fmt.Errorf("%w; a node of v0.6.0 or older takes --standby only together with --data", err)
	}
	if err != nil || c.dryRun() {
		return err
	}
	if warning := accessWarning(file.header, result.Access, c.bool("with-access")); warning != "" {
		if offline && !c.bool("with-access") {
			warning = "a readable directory keeps its own tokens and grants, and needs no --with-access; " + warning
		}
		if offline {
			warning += "; wait with that until all nodes have joined, because another may bring newer tokens and grants"
		}
		defer s.warn("warning", errors.New(warning))
	}
	if warning := takeoverWarning(result.Restored, offline); warning != "" {
		defer s.warn("warning", errors.New(warning))
	}
	return s.print(result, func() { s.printRestored(c, result) })
}

func (f backupFile) open() io.Reader { return bytes.NewReader(f.data) }

func (s *session) printRestored(c *call, r restoreResult) {
	s.linef("restored from cluster %s at index %d into %s", r.From, r.FromIndex, cmp.Or(c.text("data"), "cluster "+r.ClusterID))
	s.linef("%s", contentText(r.Topics, r.Links, r.Subscribers, r.Routes, r.MEIDs))
	s.linef("digest %s", r.Digest)
	if a := r.Access; c.bool("with-access") && a != nil {
		s.linef("restored %s", accessText(a.Tokens, a.Grants))
		s.printEach("kept this cluster's own %s", a.Skipped)
	}
	if r.Saved != "" {
		s.linef("the replaced state is in %s", r.Saved)
	}
	if t := r.Takeover; t != nil {
		s.printTakeover(*t)
	}
	if usesDataDir(c.flags) {
		s.linef("run the same command on any other node of the new cluster, then start them all")
	}
}

// restoreReplacing lists and saves the state of a running cluster, and then replaces it.
func restoreReplacing(ctx context.Context, s *session, c *call, file backupFile) (result restoreResult, err error) {
	content, err := file.state()
	if err != nil {
		return result, fmt.Errorf("%w; nothing was changed", err)
	}
	var planned api.Plan
	plan := func() (preview, error) {
		current, err := s.currentState(ctx)
		if err == nil {
			planned, err = s.planRestore(ctx, c, file, true)
		}
		if errors.Is(err, errors.ErrUnsupported) {
			err = errOlderNode
		}
		if err != nil {
			return preview{}, err
		}
		p := restorePreview(c, planned, askAlways, func(s *session) { s.printReplaced(current, content, planned) })
		p.value = replacementOf(current, content, planned)
		return p, nil
	}
	commit := func(bool) error {
		result.Saved = cmp.Or(c.text("save"), "before-restore-"+time.Now().UTC().Format("20060102T150405.000Z")+".backup")
		err := writeNew(result.Saved, func(to io.Writer) error { // clients may have made changes during the question
			_, _, err := s.client.Backup(ctx, to)
			return err
		})
		if err != nil {
			return fmt.Errorf("save the current state (see --save): %w; nothing was changed", err)
		}
		result.Restored, err = s.restoreAsPlanned(ctx, c, file, planned)
		if err != nil {
			fprintf(s.err, "the earlier state is in %s\n", result.Saved)
		}
		return err
	}
	err = s.runFlow(c, flow{plan: plan, alwaysPlans: true, commit: commit})
	return result, err
}

func (s *session) currentState(ctx context.Context) (*fsm.View, error) {
	var data bytes.Buffer
	header, _, err := s.client.Backup(ctx, &data)
	if err != nil {
		return nil, err
	}
	return backupFile{header, data.Bytes()}.state()
}
