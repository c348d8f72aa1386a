package icebox

import (
	"strings"
	"testing"

	"floe/cmd/node/internal/server"
	"floe/fsm"
)

func TestOnlySilentReplicasThatEveryLaterListDropsAreUnlisted(t *testing.T) {
	// Each character is a member. All but x are replicas.
	view := func(ids string) *fsm.View {
		v := new(fsm.View)
		for id := range strings.SplitSeq(ids, "") {
			m := fsm.Member{ID: id, Incarnation: 7}
			if id != "x" {
				m.Addresses = map[string][]string{server.ReplicaNamesKey: {byNumber + id}}
			}
			if id < "4" {
				m.Addresses[server.ReplicaNamesKey] = []string{byNumber + id, byAdapter + id}
			}
			v.Members = append(v.Members, m)
		}
		return v
	}
	list := func(kind, listed, stored, found string) replicaList {
		l := replicaList{Kind: kind, Stored: incarnations(view(stored)), Found: incarnations(view(found))}
		for id := range strings.SplitSeq(listed, "") {
			l.Names = append(l.Names, kind+id)
		}
		return l
	}
	three, five := list(byNumber, "012", "01234x", ""), list(byNumber, "01234", "01234", "")
	early, raced := list(byNumber, "012", "012", "012"), list(byNumber, "012", "012", "0123")
	empty, grid := list(byNumber, "012", "", "0123"), list(byAdapter, "012", "01234", "")
	beforeRejoin := list(byNumber, "012", "0123", "")
	beforeRejoin.Stored["3"] = 6
	for name, c := range map[string]struct {
		members string
		lists   []replicaList // of 0, 1 and so on
		want    string
	}{
		"five to three":                     {"01234", []replicaList{three, three, three}, "34"},
		"a remaining replica is down":       {"01234", []replicaList{three, three}, ""},
		"a listed replica has not joined":   {"013", []replicaList{three, three}, ""},
		"one still lists them":              {"01234", []replicaList{three, three, five}, ""},
		"an unlisted replica runs":          {"01234", []replicaList{three, three, three, five}, ""},
		"newcomers are down":                {"01234", []replicaList{early, early, early}, ""},
		"one list predates the newcomers":   {"01234", []replicaList{three, three, early}, ""},
		"a newcomer joined during a start":  {"0123", []replicaList{raced, raced, raced}, ""},
		"a replica has joined again":        {"0123", []replicaList{three, three, beforeRejoin}, ""},
		"a new replica replaces an old one": {"0123", []replicaList{three, three, empty}, "3"},
		"a member that is no replica":       {"0123x", []replicaList{three, three, three}, "3"},
		"removed from IceGrid":              {"0123", []replicaList{grid, grid, grid}, "3"},
		"IceGrid could not name it":         {"0124", []replicaList{grid, grid, grid}, ""},
		"no list":                           {"012", nil, ""},
	} {
		members, lists := view(c.members).Members, map[string]replicaList{}
		for i, l := range c.lists {
			lists[members[i].ID] = l
		}
		got := ""
		for _, m := range unlisted(members, lists) {
			got += m.ID
		}
		if got != c.want {
			t.Errorf("%s: removes %q, want %q", name, got, c.want)
		}
	}
}
