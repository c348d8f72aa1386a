package plan

import (
	"fmt"

	"floe/fsm"
	"floe/transport/http/api"
	"floe/transport/ice/proto"
)

// Restore is the restore of a backup into a running cluster or a stopped node.
type Restore struct {
	Target, Backup *fsm.View
	// TakesAccess is the answer to [fsm.AccessQuestion].
	TakesAccess bool
	// TLS is set if the API needs credentials even without tokens.
	TLS bool
	// Original is the evidence that the backup's cluster still runs, if there is any.
	Original string
}

// Access describes the tokens and grants of after, the result of the restore.
func (r Restore) Access(after *fsm.View) *api.RestoredAccess {
	out := &api.RestoredAccess{Taken: r.TakesAccess, Skipped: []string{}, Open: !r.TLS && !after.HasRights()}
	if !r.TakesAccess {
		return out
	}
	own := r.Target
	if own.LineageTo(r.Backup) == fsm.Behind && fsm.SameAccess(after, r.Backup) { // nothing of it is left
		own = &fsm.View{}
	}
	if merged, skipped, err := own.AddAccess(r.Backup); err == nil { // the restore has the same error
		out.Tokens = len(merged.Tokens) - len(own.Tokens)
		out.Grants = merged.Grants.Len() - own.Grants.Len()
		out.Skipped = append(out.Skipped, skipped...)
	}
	return out
}

// Takeover describes the effect of after, the result of the restore, on the clients of the backup's cluster.
func (r Restore) Takeover(after *fsm.View) *api.Takeover {
	out := &api.Takeover{Standby: after.Distribution.Standby, Original: r.Original}
	out.Apps, out.Ended = after.SplitAppNames()
	if r.Target.ClusterID == r.Backup.ClusterID {
		return out
	}
	served := map[dialed]bool{}
	for _, client := range dialedBy(r.Target) {
		served[client] = true
	}
	for _, client := range dialedBy(after) {
		if !served[client] {
			out.Taken = append(out.Taken, client.name)
		}
	}
	return out
}

// dialed is a client to which a cluster sends routes or events unasked. Others, such as workers, choose their cluster.
type dialed struct {
	name    string
	address string // a namesake at another address is another client
}

func dialedBy(v *fsm.View) (all []dialed) {
	if !v.Distribution.Standby {
		for _, name := range v.AppNames() {
			all = append(all, dialed{name: "RMR application " + name}) // the name is an address
		}
	}
	if v.Distribution.Copy {
		return all
	}

	for t := range v.Graph.WithReceivers() {
		for _, s := range t.Subscriptions {
			if s.Group == "" {
				all = append(all, dialed{fmt.Sprintf("subscriber %s of %s", proto.Identity(s.Identity), t.Name), string(s.Proxy)})
			}
		}
		for _, l := range t.Links {
			if l.Remote != nil {
				to, _ := LinkName(v, l)
				all = append(all, dialed{fmt.Sprintf("link %s to %s", t.Name, to), l.Remote.Cluster + string(l.Remote.Proxy)})
			}
		}
	}
	return all
}
