package icebox

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"floe/cluster/logstore"
	"floe/cmd/node/internal/icebox/iceimport"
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
	if l.source() == nil || l.HasState() {
		return l.checkState(ctx)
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

// checkState returns an error if the instance name or IceStorm's database has changed since the node last ran. The node
// checks both again once it has loaded its state, but by then it has announced itself.
func (l *Launch) checkState(ctx context.Context) error {
	source, dir := l.source(), l.Config.DataDir
	if source == nil || !l.HasState() {
		return nil
	}
	entry := cmp.Or(l.service.DatabaseFrom, l.service.From)
	l.service.DatabaseFrom.Mark(iceconfig.Honoured,
		"floe's state is in %s; icestormdb does not see it, so use floe backup or floe export --icestorm", dir)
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
		names := byReason[reason]
		if more := len(names) - maxNamed; more > 0 {
			names = append(names[:maxNamed], fmt.Sprintf("and %d more", more))
		}
		lines = append(lines, strings.Join(names, ", ")+": "+reason)
	}
	return lines
}
