package cli

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"floe/cluster"
	"floe/cmd/node/internal/icebox"
	"floe/fsm"
	"floe/transport/http/api"
	"floe/transport/http/client"
	"floe/transport/rmr/manager"
)

func restoreCommand() *command {
	return &command{name: "restore", args: "FILE|-", min: 1, max: 1, hasJSON: true, slow: true,
		short: "restore a backup into a cluster or a stopped node",
		long: `Restore a backup atomically into a cluster that has had no changes yet, or with
--replace into any. The cluster keeps its id and its nodes.

With --data, restore into the directory of a stopped node, and set its old state
aside. Do that on every node, then start them: they bootstrap a new cluster that
has the backup before its first client.

If the backup's cluster still runs, the restored one is in standby and leaves that
cluster's clients alone. A truncated or corrupt file changes nothing. Tokens and
grants are restored only with --with-access. If FILE is -, the backup is read from
standard input.`,
		flags: func(f *pflag.FlagSet) {
			f.Bool("with-access", false,
				"also restore the token hashes and grants; those that the cluster has take precedence")
			addDataDirFlag(f, "restore into the data directory `DIR` of a stopped node")
			f.Bool("replace", false, "replace the state of a cluster that is in use, after listing and saving it")
			f.Var(newText(""), "save", "new `FILE` for the state that --replace replaces; by default before-restore-TIME.backup")
			f.Bool("yes", false, "do not ask before replacing a state or widening access")
			f.Bool("standby", false, "with --data: start in standby even if the backup's cluster does not respond")
			for _, name := range []string{"replace", "save", "yes", "standby"} {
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
	case c.bool("standby") && !offline:
		return usagef("--standby needs --data")
	case c.flags.Changed("save") && !c.bool("replace"):
		return usagef("--save needs --replace")
	}
	file, err := readBackup(ctx, s, c.args[0])
	if errors.As(err, new(*badBackupError)) {
		return fmt.Errorf("%w; nothing was changed", err)
	} else if err != nil {
		return err
	}
	var result restoreResult
	switch {
	case offline:
		result, err = restoreIntoDir(ctx, s, c, file, c.text("data"))
	case c.bool("replace"):
		result, err = restoreReplacing(ctx, s, c, file)
	case c.bool("with-access"):
		result.Restored, err = restoreWithAccess(ctx, s, c, file)
	default:
		result.Restored, err = s.client.Restore(ctx, file.open, int64(len(file.data)))
	}
	if err != nil {
		return err
	}
	if warning := accessWarning(file.header, result.Access, c.bool("with-access")); warning != "" {
		defer s.warn("warning", errors.New(warning))
	}
	if warning := takeoverWarning(result.Restored, offline); warning != "" {
		defer s.warn("warning", errors.New(warning))
	}
	return s.print(result, func() { s.printRestored(c, result) })
}

// takeoverWarning returns what to do if the copy takes over RMR applications from an original that it has missed, or "".
func takeoverWarning(r api.Restored, offline bool) string {
	if t := r.Takeover; t == nil || t.Standby || t.Original != "" || len(t.Apps) == 0 || r.From == r.ClusterID {
		return ""
	}
	remedy := "stop this cluster, and run floe routes standby on and then off in that one, so that it sends its routes again"
	if offline {
		remedy = "repeat the restore with --standby before you start this node"
	}
	return fmt.Sprintf("no leader of cluster %s was found, so this copy takes over its RMR applications; "+
		"if that cluster only lacks its quorum, or runs where this machine cannot reach it, %s", r.From, remedy)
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

func (s *session) printTakeover(t api.Takeover) {
	if t.Original != "" {
		s.linef("%s", t.Original)
	}
	when := ""
	if t.Standby {
		s.linef("the restored cluster is in standby; to take over, stop the original and run floe routes standby off")
		when = "then "
	}
	if len(t.Apps) > 0 {
		s.linef("these RMR applications %sget the routes of this state: %s", when, shortList(t.Apps))
	}
}

// restoreIntoDir restores a backup into the data directory of a stopped node.
func restoreIntoDir(ctx context.Context, s *session, c *call, file backupFile, dir string) (restoreResult, error) {
	h, withAccess := file.header, c.bool("with-access")
	content, err := file.state()
	if err != nil {
		return restoreResult{}, fmt.Errorf("%w; nothing was changed", err)
	}
	if restricted := h.Deny || h.Tokens+h.Grants+h.Revoked > 0; withAccess && restricted && !h.Access {
		return restoreResult{}, errors.New("the backup lacks its cluster's tokens and grants, " +
			"because it was not taken with the role cluster; nothing was changed")
	}
	if err := icebox.CreateForService(dir); err != nil {
		return restoreResult{}, err
	}
	r, err := cluster.OpenRestore(dir)
	if err != nil {
		return restoreResult{}, fmt.Errorf("%w; nothing was changed", withStopHint(err))
	}
	defer r.Close()
	s.meter.stop()
	if len(r.Files) > 0 {
		fprintf(s.err, "will be set aside in %s, with any undelivered events: %s\n", dir, strings.Join(r.Files, ", "))
		if r.Unreadable != nil {
			fprintf(s.err, "these files do not hold a readable state, so their tokens and grants are not kept\n")
		}
	}
	if err := s.printOfflinePlan(r.Replaced, content, withAccess); err != nil {
		return restoreResult{}, err
	}
	if len(r.Files) > 0 {
		if err := s.consent(ctx, c); err != nil {
			return restoreResult{}, err
		}
	}
	search := cluster.Search{ClusterID: h.ClusterID, Addresses: h.Addresses(), AnyID: true}
	original, err := findOriginal(ctx, c, search)
	if err == nil && original == "" && !c.bool("standby") {
		search.Addresses = manager.TableOrigins(ctx, content, search.Addresses)
		original, err = findOriginal(ctx, c, search)
	}
	if err != nil {
		return restoreResult{}, err
	}
	state, err := content.Restored(r.Replaced, fsm.CommitRestore{Access: withAccess, Copy: original != "" || c.bool("standby")})
	if err != nil {
		return restoreResult{}, err
	}
	saved, err := r.Install(state, time.Now())
	if err != nil {
		return restoreResult{}, err
	}
	access := &api.RestoredAccess{Skipped: []string{}, Open: !state.HasRights() && c.text("tls-ca") == ""}
	if withAccess {
		old := cmp.Or(r.Replaced, &fsm.View{})
		if merged, skipped, err := old.AddAccess(content); err == nil {
			access.Tokens = len(merged.Tokens) - len(old.Tokens)
			access.Grants = merged.Grants.Len() - old.Grants.Len()
			access.Skipped = append(access.Skipped, skipped...)
		}
	}
	links, subscribers := state.Graph.Totals()
	return restoreResult{Saved: saved, Restored: api.Restored{
		From: h.ClusterID, FromIndex: h.Index, Index: state.Index, Digest: state.Digest().String(),
		Topics: h.Topics, Links: links, Subscribers: subscribers, Routes: h.Routes, MEIDs: h.MEIDs, Access: access,
		Takeover: &api.Takeover{Apps: state.AppNames(), Standby: state.Distribution.Standby, Original: original},
	}}, nil
}

// restoreReplacing lists and saves the state of a running cluster, and then replaces it.
func restoreReplacing(ctx context.Context, s *session, c *call, file backupFile) (restoreResult, error) {
	content, err := file.state()
	if err != nil {
		return restoreResult{}, fmt.Errorf("%w; nothing was changed", err)
	}
	var data bytes.Buffer
	header, _, err := s.client.Backup(ctx, &data)
	if err != nil {
		return restoreResult{}, err
	}
	current, err := backupFile{header, data.Bytes()}.state()
	if err != nil {
		return restoreResult{}, err
	}
	plan, err := s.client.Plan(func(to *client.Client) error {
		_, err := to.RestoreReplacing(ctx, file.open, int64(len(file.data)), c.bool("with-access"))
		return err
	})
	if errors.Is(err, errors.ErrUnsupported) {
		return restoreResult{}, errOlderNode
	}
	if err != nil {
		return restoreResult{}, err
	}
	s.meter.stop()
	s.printReplaced(current, content, plan)
	if err := s.consent(ctx, c); err != nil {
		return restoreResult{}, err
	}
	saved := cmp.Or(c.text("save"), "before-restore-"+time.Now().UTC().Format("20060102T150405.000Z")+".backup")
	err = writeNew(saved, func(to io.Writer) error { // clients may have made changes during the question
		_, _, err := s.client.Backup(ctx, to)
		return err
	})
	if err != nil {
		return restoreResult{}, fmt.Errorf("save the current state (see --save): %w; nothing was changed", err)
	}
	restored, err := s.client.RestoreReplacing(ctx, file.open, int64(len(file.data)), c.bool("with-access"))
	if err != nil {
		fprintf(s.err, "the earlier state is in %s\n", saved)
	}
	return restoreResult{restored, saved}, err
}
