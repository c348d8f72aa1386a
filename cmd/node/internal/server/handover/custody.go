package handover

import (
	"context"
	"maps"
	"slices"

	"floe/cmd/node/internal/server/peercall"
)

// custodyMethod returns the serials of the receivers for which a node still has events that the caller handed over.
var custodyMethod = peercall.Method[peercall.None, []uint64]{
	Name: "backlog.custody", Timeout: callTime, DownTimeout: downTime,
}

// custody records whose events a taker has, because a giver may return without its data directory. By giver and serial,
// it has the end of the local backlog, or 0 until that is known.
type custody map[string]map[uint64]uint64

func (c custody) add(givers ahead) {
	for giver, serials := range givers {
		for _, serial := range serials {
			if c[giver] == nil {
				c[giver] = map[uint64]uint64{}
			}
			c[giver][serial] = 0
		}
	}
}

// list returns the serials of each giver.
func (c custody) list() ahead {
	all := ahead{}
	for giver, ends := range c {
		all[giver] = slices.Sorted(maps.Keys(ends))
	}
	return all
}

// givers returns the nodes that may have accepted this node's events for some receivers, whose serials are sorted.
func (o *order) givers(serials []uint64) ahead {
	o.mu.Lock()
	defer o.mu.Unlock()
	all := o.custody.list()
	for giver := range all {
		all[giver] = slices.DeleteFunc(all[giver], func(serial uint64) bool { return !contains(serials, serial) })
	}
	all[o.config.Cluster.ID()] = serials
	return all
}

func contains(sorted []uint64, serial uint64) bool {
	_, found := slices.BinarySearch(sorted, serial)
	return found
}

func (o *order) serveCustody(_ context.Context, from string, _ peercall.None) ([]uint64, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.custody.list()[from], nil
}

// endCustody forgets the givers of the events that have left this node.
func (o *order) endCustody() {
	o.change(func() {
		if len(o.custody) == 0 {
			return
		}
		counts := o.config.Store.Progress()
		for giver, ends := range o.custody {
			for serial := range ends {
				c := counts[serial]
				if ends[serial] == 0 {
					ends[serial] = c.Offered
				}
				if c.Queued == 0 || c.Offered-c.Queued >= ends[serial] {
					delete(ends, serial)
				}
			}
			if len(ends) == 0 {
				delete(o.custody, giver)
			}
		}
	})
}

// FindTakers makes new events wait for those that this node handed over before it started, even if it has lost its
// record of that. Call it once the replica is current, before the first event is published.
func (s *Service) FindTakers(ctx context.Context) {
	var members []string
	for _, server := range s.config.Cluster.View().Servers {
		if server.ID != s.config.Cluster.ID() {
			members = append(members, server.ID)
		}
	}
	takers, _ := custodyMethod.Gather(ctx, s.config.Cluster, members, peercall.None{}) // the file covers a silent one
	s.order.change(func() { s.order.add(takers, false) })
}
