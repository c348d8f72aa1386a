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
	"floe/transport/delivery"
	"floe/transport/http"
	"floe/transport/http/api"
	"floe/transport/ice/proto"
	"floe/transport/rmr/manager"
)

// restoreIntoDir restores a backup into the data directory of a stopped node.
func restoreIntoDir(ctx context.Context, s *command.Session, c *command.Call, file backupFile, dir string) (restoreResult, error) {
	h, withAccess := file.header, c.Bool("with-access")
	content, err := file.state()
	if err != nil {
		return restoreResult{}, fmt.Errorf("%w; nothing was changed", err)
	}
	if withAccess && lacksAccess(h) {
		return restoreResult{}, errors.New("the backup lacks its cluster's tokens and grants, " +
			"because it was not taken with the role cluster; nothing was changed")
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
	if !withAccess && !lacksAccess(h) && old.Predates(content) && !sameAccess(old, content) {
		return restoreResult{}, fmt.Errorf("%s is older than the backup and has other tokens, grants or revocations, so access that "+
			"was withdrawn before the backup could work again; add --with-access to take the backup's instead; nothing was changed", dir)
	}
	original, err := findOriginalOf(ctx, c, file, content)
	if err != nil {
		return restoreResult{}, err
	}
	state, err := content.Restored(r.Replaced, fsm.CommitRestore{Access: withAccess, Copy: original != "" || c.Bool("standby")})
	if err != nil {
		return restoreResult{}, err
	}
	state.Restoration.Key = fmt.Sprintf("%x", sha256.Sum256(file.data))
	state.Restoration.AwaitsPeers = len(h.Addresses()) > 1
	takeover := &api.Takeover{Apps: state.AppNames(), Standby: state.Distribution.Standby, Original: original}
	planned, err := http.PlanRestore(old, content, withAccess)
	if err != nil {
		return restoreResult{}, err
	}
	planned.Takeover = takeover
	planned.Warnings = append(planned.Warnings, keptAccessWarnings(h, old, content, state)...)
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
	return restoreResult{Saved: saved, restricted: restrictsAccess(state), Restored: api.Restored{
		From: h.ClusterID, FromIndex: h.Index, Index: state.Index, Digest: state.Digest().String(),
		Topics: h.Topics, Links: links, Subscribers: subscribers, Groups: groups, Routes: h.Routes, MEIDs: h.MEIDs,
		Access: accessInDir(c, old, content, state), Takeover: takeover,
	}}, nil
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

// accessInDir describes the tokens and grants of state, which a restore of content has made of old.
func accessInDir(c *command.Call, old, content, state *fsm.View) *api.RestoredAccess {
	access := &api.RestoredAccess{Skipped: []string{}, Open: !state.HasRights() && c.Text("tls-ca") == ""}
	if old.Predates(content) { // --with-access has kept nothing of old
		old = &fsm.View{}
	}
	if merged, skipped, err := old.AddAccess(content); err == nil && c.Bool("with-access") {
		access.Tokens = len(merged.Tokens) - len(old.Tokens)
		access.Grants = merged.Grants.Len() - old.Grants.Len()
		access.Skipped = append(access.Skipped, skipped...)
	}
	return access
}
