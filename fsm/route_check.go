package fsm

import (
	"fmt"

	"floe/routing"
)

// rmrListeners names the listeners of a node that a route must not lead to. floe itself substitutes their addresses for
// topics and relayed routes, so such a route would forward messages in a loop.
var rmrListeners = []string{"rmr", "rmr-topics", "rtg"}

// checkBlocks refuses routes that floe cannot serve. Older binaries accept them, so the check starts at Version3.
func (d *draft) checkBlocks(blocks []RouteBlock) error {
	if d.Version < Version3 {
		return nil
	}
	own := d.ownListeners()
	for _, b := range blocks {
		for i := range b.Records {
			if err := checkRecord(&b.Records[i], own); err != nil {
				return &Refusal{Kind: ErrRoutes, Detail: err.Error()}
			}
		}
	}
	return nil
}

// ownListeners maps the addresses of the cluster's RMR listeners to node ids.
func (v *View) ownListeners() map[string]string {
	own := map[string]string{}
	for _, m := range v.Members {
		for _, l := range rmrListeners {
			for _, a := range m.Addresses[l] {
				own[a] = m.ID
			}
		}
	}
	return own
}

func checkRecord(r *RouteRecord, own map[string]string) error {
	if err := routing.CheckTopics(r.Groups); err != nil {
		return fmt.Errorf("route %v: %w", routing.Key{MType: r.MType, SubID: r.SubID}, err)
	}
	if node, is := own[r.Owner]; is {
		return fmt.Errorf("owner %s is a listener of node %s of this cluster", r.Owner, node)
	}
	for _, g := range r.Groups {
		for _, member := range g {
			if node, is := own[member]; is {
				return fmt.Errorf("route %v: endpoint %s is a listener of node %s of this cluster; "+
					"name the program that is to get the messages",
					routing.Key{MType: r.MType, SubID: r.SubID}, member, node)
			}
		}
	}
	return nil
}
