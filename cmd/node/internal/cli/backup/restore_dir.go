package backup

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"al.essio.dev/pkg/shellescape"

	"floe/cluster"
	"floe/cluster/datadir"
	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/cmd/node/internal/icebox"
	"floe/cmd/node/internal/server"
	"floe/fsm"
	"floe/topics"
	"floe/topics/brief"
	"floe/transport/delivery"
	"floe/transport/http"
	"floe/transport/http/api"
	"floe/transport/ice/proto"
	"floe/transport/rmr/manager"
)

// restoreIntoDir restores a backup into the data directory of a stopped node.
func restoreIntoDir(ctx context.Context, s *command.Session, c *command.Call, file backupFile, dir string) (restoreResult, error) {
	h := file.header
	content, err := file.state()
	if err != nil {
		return restoreResult{}, fmt.Errorf("%w; nothing was changed", err)
	}
	r := &cluster.Restore{}
	_, err = os.Stat(dir)
	missing := errors.Is(err, fs.ErrNotExist) // it is created after the question
	if !missing {
		if r, err = openForRestore(dir); err != nil {
			return restoreResult{}, err
		}
		defer r.Close()
	}
	old := cmp.Or(r.Replaced, &fsm.View{Graph: topics.New(content.Graph.Instance())})
	if old.LineageTo(content) == fsm.Continues { // an older directory may hold a key that has been removed since
		r.KeepGossipKeys()
	}
	state, planned, err := planIntoDir(ctx, c, file, old, content)
	if err != nil {
		return restoreResult{}, err
	}
	if err := checkTakeover(s, c, planned); err != nil {
		return restoreResult{}, err
	}

	var saved string
	commit := func(shown bool) (err error) {
		if !shown {
			s.Meter.Stop()
			s.PrintWarnings(planned.Warnings)
		}
		switch {
		case ctx.Err() != nil: // interrupted during the question
			return command.ErrNotConfirmed
		case missing:
			return installInNewDir(dir, state)
		}
		saved, err = r.Install(state, time.Now())
		return err
	}
	plan := func() (command.Preview, error) { return dirPreview(c, dir, r, content, planned), nil }
	if err := s.RunFlow(c, command.Flow{Plan: plan, AlwaysPlans: true, Commit: commit}); err != nil {
		return restoreResult{}, err
	}
	links, subscribers, groups := totals(state)
	return restoreResult{Saved: saved, Restored: api.Restored{
		From: h.ClusterID, FromIndex: h.Index, Index: state.Index, Digest: state.Digest().String(),
		Topics: h.Topics, Links: links, Subscribers: subscribers, Groups: groups, Routes: h.Routes, MEIDs: h.MEIDs,
		Access: planned.Access, Takeover: planned.Takeover,
	}}, nil
}

// planIntoDir returns the state that a restore of content makes of old, and its consequences.
func planIntoDir(ctx context.Context, c *command.Call, file backupFile, old, content *fsm.View) (*fsm.View, api.Plan, error) {
	question := fsm.AccessQuestion{Target: old, Backup: content, Incomplete: file.header.LacksAccess(), Override: accessOverride(c)}
	takes, err := question.Decide()
	if err != nil {
		return nil, api.Plan{}, needsFlag(c, fmt.Errorf("%w; nothing was changed", err))
	}
	original, err := findOriginalOf(ctx, c, file, content)
	if err != nil {
		return nil, api.Plan{}, err
	}

	state, err := content.Restored(old, fsm.CommitRestore{Access: takes, Copy: original != "" || c.Bool("standby")})
	if err != nil {
		return nil, api.Plan{}, err
	}
	state.Restoration.Key = fmt.Sprintf("%x", sha256.Sum256(file.data))
	state.Restoration.AwaitsPeers = len(file.header.Addresses()) > 1

	restore := http.Restore{Target: old, Backup: content, TakesAccess: takes, TLS: c.Text("tls-ca") != "", Original: original}
	planned := http.PlanRestore(restore, state)
	planned.Warnings = append(planned.Warnings, keptAccessWarnings(file.header, old, content, state)...)
	planned.Warnings = append(planned.Warnings, downgradeWarnings(content, state)...)
	return state, planned, nil
}

// downgradeWarnings says if the tokens that a restore keeps need a later release than the backup does.
func downgradeWarnings(content, restored *fsm.View) []string {
	if restored.Version <= max(content.Version, fsm.OldestRestored) {
		return nil
	}

	var commands []string
	for _, t := range restored.Tokens {
		if len(t.Former) > 0 {
			commands = append(commands, "floe token retire "+shellescape.Quote(t.Name))
		}
	}
	return []string{fmt.Sprintf("renewed tokens keep their former secrets, which needs cluster version %d, so an earlier release cannot "+
		"start on this directory; to downgrade, start this release, retire those secrets, and restore again: %s",
		restored.Version, brief.List(commands, listedItems))}
}

func openForRestore(dir string) (*cluster.Restore, error) {
	if err := icebox.CreateForService(dir); err != nil {
		return nil, err
	}
	r, err := cluster.OpenRestore(dir)
	if err != nil {
		return nil, fmt.Errorf("%w; nothing was changed", withStopHint(err))
	}
	return r, nil
}

// findOriginalOf returns evidence that the backup's cluster still runs, or "".
func findOriginalOf(ctx context.Context, c *command.Call, file backupFile, content *fsm.View) (string, error) {
	search := cluster.Search{ClusterID: file.header.ClusterID, Addresses: file.header.Addresses(), AnyID: true}
	original, err := findOriginal(ctx, c, search)
	if err != nil || original != "" || c.Bool("standby") {
		return original, err
	}
	search.Addresses = manager.TableOrigins(ctx, content, search.Addresses)
	return findOriginal(ctx, c, search)
}

func installInNewDir(dir string, state *fsm.View) error {
	r, err := openForRestore(dir)
	if err != nil {
		return err
	}
	defer r.Close()
	if len(r.Files) > 0 {
		return fmt.Errorf("a node has used %s in the meantime; nothing was changed", dir)
	}
	_, err = r.Install(state, time.Now())
	return err
}

// dirPreview describes a restore into a directory. Replacing files always needs consent.
func dirPreview(c *command.Call, dir string, r *cluster.Restore, content *fsm.View, plan api.Plan) command.Preview {
	if len(r.Files) == 0 {
		return restorePreview(c, plan, command.NeverAsk, func(s *command.Session) {
			console.Fprintf(s.Out, "backup: %s\n", stateText(content))
			s.PrintWarnings(plan.Warnings)
		})
	}
	p := restorePreview(c, plan, command.AskAlways, func(s *command.Session) {
		console.Fprintf(s.Out, "will be set aside in %s, with any undelivered events: %s\n", dir, strings.Join(r.Files, ", "))
		printDurableEventsSetAside(s, dir)
		if r.Unreadable != nil {
			console.Fprintf(s.Out, "these files do not hold a readable state, so their tokens and grants are not kept\n")
		}
		if r.Replaced == nil {
			s.PrintWarnings(plan.Warnings)
		} else {
			printReplaced(s, r.Replaced, content, plan)
		}
	})
	if r.Replaced != nil {
		p.Value = replacementOf(r.Replaced, content, plan)
	}
	return p
}

// printDurableEventsSetAside counts the events that floe salvage would find in the spools of a data directory.
func printDurableEventsSetAside(s *command.Session, dir string) {
	inData := filepath.Join(dir, datadir.Spool)
	setAside := filepath.Join(dir, "backup-before-restore-TIME", datadir.Spool)
	printDurableEvents(s, inData, "afterwards, floe salvage "+shellescape.Quote(setAside)+" recovers them")
	for _, spool := range server.SpoolsWithBacklogs(dir) {
		if spool != inData {
			printDurableEvents(s, spool, "after the node's next start with this spool, floe salvage "+
				shellescape.Quote(spool+"-before-restore-TIME")+" recovers them")
		}
	}
}

func printDurableEvents(s *command.Session, spool, remedy string) {
	count := 0
	err := delivery.Salvage(spool, func(uint64, time.Time, proto.Event) error {
		count++
		return nil
	})
	switch {
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		console.Fprintf(s.Out, "cannot count the durable events in the spool (%v); %s\n", err, remedy)
	case count > 0:
		console.Fprintf(s.Out, "the spool holds %s, of which some may have been delivered; %s\n", api.Plural(count, "durable event"), remedy)
	}
}
