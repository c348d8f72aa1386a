package icebox

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"floe/cluster"
	"floe/cluster/logstore"
	"floe/cmd/node/internal/icebox/iceimport"
	"floe/topics/brief"
	"floe/transport/http/api"
	iceconfig "floe/transport/ice/config"
	"floe/transport/ice/proto"
)

// CheckData returns an error if the node cannot use its data directory or import IceStorm's database. It sets
// l.Undeliverable.
func (l *Launch) CheckData(ctx context.Context) error {
	if err := logstore.ProbeDir(l.Config.DataDir); err != nil && l.service.Transient == nil {
		return err
	}
	predecessors, err := l.checkStart(ctx)
	if err != nil || l.source() == nil || holdsState(l.Config.DataDir) || len(predecessors) > 0 {
		return err
	}
	contents, err := l.source().Read(ctx)
	if contents == nil {
		return err
	}
	planned, err := iceimport.Plan(ctx, contents, l.location, iceimport.Adapter{})
	if err != nil {
		return fmt.Errorf("%w; %s", err, iceimport.PropertyRemedy)
	}
	l.Undeliverable = l.undeliverable(ctx, &planned.Request)
	return nil
}

// checkStart returns the node's predecessors, or an error if the files on this machine show that it would serve an
// outdated state.
func (l *Launch) checkStart(ctx context.Context) ([]predecessor, error) {
	if err := l.checkState(ctx); err != nil {
		return nil, err
	}
	predecessors, err := l.findPredecessors(ctx)
	if err != nil || l.source() == nil || holdsState(l.Config.DataDir) || len(predecessors) > 0 {
		return predecessors, err
	}
	err = l.checkNotSuperseded()
	if err != nil && l.hasPeers() {
		cmp.Or(l.service.DatabaseFrom, l.service.From).Caution(iceconfig.Honoured,
			"this node starts only if another one has the state: %v", err)
		return nil, nil
	}
	return nil, err
}

// checkState returns an error if the instance name or IceStorm's database has changed since the node last ran. The node
// checks both again once it has loaded its state, but by then it has announced itself.
func (l *Launch) checkState(ctx context.Context) error {
	source, dir := l.source(), l.Config.DataDir
	if source == nil || !holdsState(dir) {
		return nil
	}
	if cluster.HoldsRestored(dir) {
		return l.checkRestored()
	}
	entry := cmp.Or(l.service.DatabaseFrom, l.service.From)
	l.service.DatabaseFrom.Mark(iceconfig.Honoured,
		"floe's state is in %s; icestormdb fails while floe runs, so use floe backup or floe export --icestorm", dir)
	record, err := iceimport.ReadRecord(dir)
	if err != nil {
		return err
	}
	if record == nil {
		suspect, err := source.CompareTimes(dir)
		if suspect {
			entry.Caution(iceconfig.Honoured, "IceStorm's database was written after floe's first start; "+
				"floe import icestorm --check lists what floe lacks")
		}
		return err
	}
	if err := l.Config.CheckInstance(record.Instance); err != nil {
		return err
	}
	if _, err = source.Compare(ctx, dir); err != nil && !record.Used {
		entry.Caution(iceconfig.Honoured, "the database has changed, and is imported because floe has had no topic")
		return nil
	}
	return err
}

// checkRestored returns an error if the backup in the data directory does not suit the service.
func (l *Launch) checkRestored() error {
	l.service.DatabaseFrom.Mark(iceconfig.Honoured, "not imported, because %s holds a restored backup", l.Config.DataDir)
	state, err := cluster.ReadState(l.Config.DataDir)
	if err != nil {
		return err
	}
	return l.Config.CheckInstance(state.Graph.Instance())
}

// undeliverable describes the subscribers and links of an import that the node could not send to.
func (l *Launch) undeliverable(ctx context.Context, db *api.ImportIceStorm) (lines []string) {
	locator, _ := proto.ParseProxy(l.Config.IceLocator) // the server reports an invalid one
	sender, err := l.Config.NewIceClient(locator)
	if err != nil { // the node does not start
		return nil
	}
	defer sender.Close(ctx)
	const maxNamed = 5
	byReason := map[string][]string{}
	for _, r := range db.Receivers {
		d := proto.NewDecoder(r.Proxy, proto.Encoding11)
		p := d.Proxy()
		local := r.Link && !r.Remote && p.Identity.Category == db.Instance
		if err := sender.Lacks(&p); err != nil && !local {
			byReason[err.Error()] = append(byReason[err.Error()], fmt.Sprintf("receiver %q of topic %q", p.Identity.String(), r.Topic))
		}
	}
	for _, reason := range slices.Sorted(maps.Keys(byReason)) {
		lines = append(lines, brief.List(byReason[reason], maxNamed)+": "+reason)
	}
	return lines
}
