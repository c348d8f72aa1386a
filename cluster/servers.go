package cluster

import (
	"slices"

	"github.com/hashicorp/raft"

	"floe/fsm"
)

// servers are those of the latest configuration, committed or not.
func (h *half) servers() []raft.Server {
	f := h.raft.GetConfiguration()
	if f.Error() != nil {
		return nil
	}
	return f.Configuration().Servers
}

// voters returns the voters of the latest configuration, committed or not.
func (h *half) voters() (ids []string) {
	for _, s := range h.servers() {
		if s.Suffrage == raft.Voter {
			ids = append(ids, string(s.ID))
		}
	}
	return ids
}

// voters are the ids of the nodes that count: as Raft has them, for after a
// restart the View may be older; without Raft as the View has them.
func (n *Node) voters() []string {
	var ids []string
	h := n.half.Load()
	if h == nil {
		for _, s := range n.View().Servers {
			if s.Voter {
				ids = append(ids, s.ID)
			}
		}
		return ids
	}
	return h.voters()
}

func (h *half) suffrage(id string) (voter, found bool) {
	for _, s := range h.servers() {
		if string(s.ID) == id {
			return s.Suffrage == raft.Voter, true
		}
	}
	return false, false
}

func serverIDs(servers []raft.Server) []string {
	ids := make([]string, 0, len(servers))
	for _, s := range servers {
		ids = append(ids, string(s.ID))
	}
	return ids
}

func serverNames(v *fsm.View) []string {
	ids := make([]string, 0, len(v.Servers))
	for _, s := range v.Servers {
		ids = append(ids, s.ID)
	}
	return ids
}

func (h *half) inGroup(id string) bool { return slices.Contains(serverIDs(h.servers()), id) }

func inServers(view *fsm.View, id string) bool { return slices.Contains(serverNames(view), id) }

// except removes an id from a list, in place.
func except(ids []string, id string) []string {
	return slices.DeleteFunc(ids, func(other string) bool { return other == id })
}

// identical reports whether two immutable slices are the same one.
func identical[T any](a, b []T) bool { return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0]) }
