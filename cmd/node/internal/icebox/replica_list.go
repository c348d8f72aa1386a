package icebox

import (
	"slices"
	"strconv"
	"strings"

	"floe/cmd/node/internal/server"
	"floe/fsm"
)

// A configuration file lists replicas by number, and IceGrid by the id of their Node adapter.
const (
	byNumber  = "Nodes."
	byAdapter = "@"
)

// replicaNames returns this replica's value for server.ReplicaNamesKey.
func (l *Launch) replicaNames() []string {
	r := l.service.Replica
	names := []string{byNumber + strconv.Itoa(r.ID)}
	if id := r.Node.Registration.ID; id != "" {
		names = append(names, byAdapter+id)
	}
	return names
}

// replicaList is the list of replicas that one replica read at its start. Nodes exchange it as JSON.
type replicaList struct {
	// Kind is byNumber or byAdapter, and starts each of the Names.
	Kind  string   `json:"kind"`
	Names []string `json:"names"`
	// Stored has the incarnations of the members in the replica's directory at its start. Found has the members with which
	// it first caught up, and so includes any that joined while it was down or before it existed.
	Stored map[string]uint64 `json:"stored"`
	Found  map[string]uint64 `json:"found"`

	seen map[string]bool // the ids of all members since the start
}

// configuredList returns the list in the properties Nodes.N.
func (l *Launch) configuredList() *replicaList {
	list := &replicaList{Kind: byNumber}
	for _, e := range l.service.Replica.From {
		if e == nil {
			continue
		}
		_, suffix, _ := strings.Cut(e.Name, "."+byNumber)
		if number, err := strconv.Atoi(suffix); err == nil {
			list.Names = append(list.Names, byNumber+strconv.Itoa(number))
		}
	}
	return list
}

func gridList(adapters []string) *replicaList {
	list := &replicaList{Kind: byAdapter}
	for _, id := range adapters {
		list.Names = append(list.Names, byAdapter+id)
	}
	return list
}

func incarnations(v *fsm.View) map[string]uint64 {
	all := map[string]uint64{}
	for _, m := range v.Members {
		all[m.ID] = m.Incarnation
	}
	return all
}

// drops reports whether m is a replica that was a member at the start, and that the list could name but does not.
func (l replicaList) drops(m fsm.Member) bool {
	wasMember := l.Stored[m.ID] == m.Incarnation || l.Found[m.ID] == m.Incarnation
	omitted := func(name string) bool { return strings.HasPrefix(name, l.Kind) && !slices.Contains(l.Names, name) }
	return wasMember && slices.ContainsFunc(m.Addresses[server.ReplicaNamesKey], omitted)
}

// unlisted returns the members to remove, given the lists of the replicas that respond, by node id. These are all the
// replicas that do not respond, provided that every list drops each of them, and that every listed replica responds.
func unlisted(members []fsm.Member, lists map[string]replicaList) (silent []fsm.Member) {
	var running []string
	for _, m := range members {
		names := m.Addresses[server.ReplicaNamesKey]
		if _, responds := lists[m.ID]; responds {
			running = append(running, names...)
		} else if len(names) > 0 {
			silent = append(silent, m)
		}
	}
	for _, list := range lists {
		if slices.ContainsFunc(list.Names, func(name string) bool { return !slices.Contains(running, name) }) {
			return nil
		}
	}
	for _, m := range silent {
		stored := false // Found alone is no proof: a waiting newcomer may join just as all others catch up
		for _, list := range lists {
			if !list.drops(m) {
				return nil
			}
			stored = stored || list.Stored[m.ID] == m.Incarnation
		}
		if !stored {
			return nil
		}
	}
	return silent
}
