package fsm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"floe/fsm"
	"floe/routing"
	"floe/routing/derive"
	"floe/topics"
	"floe/topics/access"
)

func routeTo(endpoint string, moreGroups ...[]string) fsm.ChangeRoutes {
	record := fsm.RouteRecord{Verb: routing.Route, MType: 5, SubID: -1, Groups: append(moreGroups, []string{endpoint})}
	return fsm.ChangeRoutes{Blocks: []fsm.RouteBlock{{Kind: routing.TableDelta, Records: fsm.RouteRecords{record}}}}
}

// The leader's dry run and every replica must agree on both sides of each rule.
func TestOpIsRefusedExactlyIfItBreaksARule(t *testing.T) {
	a, east := fsm.CreateTopic{Name: "a"}, fsm.SetCluster{Cluster: fsm.Peer{Name: "east", ID: "e"}}
	member := fsm.SetMember{Member: fsm.Member{ID: "n1", Addresses: map[string][]string{"rmr": {"own:1"}}}}
	join, reader := fsm.SetToken{Token: token("j", "", "j", 9)}, fsm.SetToken{Token: token("r", fsm.RoleRead, "r", 9)}
	later := func(name string) fsm.Op {
		return fsm.SetToken{Token: fsm.Token{Name: name, Role: fsm.RoleRead, Hash: fsm.HashToken("later"), Made: 9}}
	}
	for name, test := range map[string]struct {
		ops  []fsm.Op
		want error // for the last op
	}{
		"same version":                           {[]fsm.Op{fsm.RaiseVersion{Version: fsm.ProgramVersion}}, nil},
		"same cluster":                           {[]fsm.Op{east, east}, nil},
		"drop a cluster beside a local link":     {[]fsm.Op{east, a, fsm.Link{From: "a", To: "a"}, fsm.DropCluster{Name: "east"}}, nil},
		"destroy a missing, routed topic":        {[]fsm.Op{routeTo("topic:a"), fsm.DestroyTopic{Name: "a"}}, topics.ErrNoTopic},
		"destroy beside a routed topic":          {[]fsm.Op{a, routeTo("topic:b"), fsm.DestroyTopic{Name: "a"}}, nil},
		"destroy a topic named like an endpoint": {[]fsm.Op{fsm.CreateTopic{Name: "a:1"}, routeTo("a:1"), fsm.DestroyTopic{Name: "a:1"}}, nil},
		"ambiguous topics":                       {[]fsm.Op{routeTo("topic:a", []string{"topic:b", "c:1"})}, fsm.ErrRoutes},
		"listener of a node":                     {[]fsm.Op{member, fsm.ChangeListeners{Add: []string{"own:1"}}}, fsm.ErrRoutes},
		"derived route to a node": {[]fsm.Op{member,
			facts(derive.Change{Kind: derive.AddRoute, Route: &derive.Route{MType: 6, SubID: -1, Groups: [][]string{{"own:1"}}}})}, fsm.ErrRoutes},
		"longest app name":                {[]fsm.Op{fsm.RegisterApp{Name: strings.Repeat("x", routing.MaxEndpoint)}}, nil},
		"app name too long":               {[]fsm.Op{fsm.RegisterApp{Name: strings.Repeat("x", routing.MaxEndpoint+1)}}, fsm.ErrApp},
		"load at another version":         {[]fsm.Op{fsm.StageRoutes{}, fsm.CommitRoutes{Parts: 1, If: fsm.AtVersion(9)}}, fsm.ErrRoutesChanged},
		"empty load committed twice":      {[]fsm.Op{fsm.StageRoutes{}, fsm.CommitRoutes{Parts: 1}, fsm.CommitRoutes{Parts: 1}}, fsm.ErrNoLoad},
		"drop an unknown grant":           {[]fsm.Op{fsm.DropGrant{Who: "anonymous"}}, fsm.ErrNoGrant},
		"grant for a join token":          {[]fsm.Op{reader, join, mayOnlySubscribe("token:j")}, fsm.ErrNoToken},
		"name of an expired join token":   {[]fsm.Op{join, later("j")}, nil},
		"name of an expired access token": {[]fsm.Op{reader, later("r")}, nil},
		"limit the requester's own token": {[]fsm.Op{reader,
			fsm.SetGrant{Grant: access.Grant{Who: "token:r"}, By: &fsm.Requester{Name: "token:r", TLS: true}}}, fsm.ErrLockout},
		"restore after a change":       {[]fsm.Op{a, fsm.StageRestore{}}, fsm.ErrNotEmpty},
		"restore after an empty batch": {[]fsm.Op{batchOf(), fsm.StageRestore{}}, fsm.ErrNotEmpty},
	} {
		n, last := nodeAt(fsm.ProgramVersion), len(test.ops)-1
		n.mustAll(t, test.ops[:last]...)
		wantRefusal(t, name+", dry run", refusal(*n.View(), test.ops[last]), test.want)
		wantRefusal(t, name, n.op(test.ops[last]).Err(), test.want)
	}
	wantRefusal(t, "before Init", emptyNode().op(a).Err(), fsm.ErrUnnamed)
}

func TestEachNewerFieldRaisesTheMinimumVersion(t *testing.T) {
	by := new(fsm.Requester)
	for _, op := range []fsm.Op{
		fsm.CommitRestore{Access: true}, fsm.CommitRestore{By: by}, fsm.SetToken{By: by}, fsm.SetToken{Grant: new(access.Grant)},
	} {
		wantEqual(t, fmt.Sprintf("MinVersion(%+v)", op), fsm.MinVersion(op), fsm.Version5)
	}
}

func TestCommandRunsOnlyAfterItsPredecessorSucceeded(t *testing.T) {
	n := nodeAt(fsm.Version5)
	for i, step := range []struct {
		id, after byte
		topic     string
		want      error
	}{{2, 1, "b", fsm.ErrChanged}, {1, 0, "a", nil}, {2, 1, "b", nil}, {3, 2, "b", topics.ErrExists}, {4, 3, "c", fsm.ErrChanged}} {
		c := fsm.Command{Request: fsm.RequestID{step.id}, After: fsm.RequestID{step.after}, Op: fsm.CreateTopic{Name: step.topic}}
		wantRefusal(t, fmt.Sprint("step ", i), n.do(c).Err(), step.want)
	}
}

func TestStagedPartsExpireAfter4096Entries(t *testing.T) {
	for gap, want := range map[uint64]error{4096: nil, 4097: fsm.ErrNoLoad} {
		for _, parts := range [][2]fsm.Op{{fsm.StageRoutes{}, fsm.StageRoutes{Part: 1}}, {fsm.StageRestore{}, fsm.StageRestore{Part: 1}}} {
			n := nodeAt(fsm.Version5)
			n.mustAll(t, parts[0])
			n.index += gap - 1
			wantRefusal(t, fmt.Sprintf("%T after %d entries", parts[1], gap), n.op(parts[1]).Err(), want)
		}
	}
}

func TestRefusalNamesOnlyThePartAndSubjectThatItHas(t *testing.T) {
	wantEqual(t, "text", (&fsm.Refusal{Kind: fsm.ErrGrant, Detail: "why"}).Error(), "invalid grant: why")
	wantEqual(t, "text", (&fsm.Refusal{Kind: fsm.ErrNoToken, Name: "t", Part: 1}).Error(), `part 1: "t": no such token`)
}

func TestAskedListsOnlyTheOpsOfClients(t *testing.T) {
	for kind, want := range map[fsm.Kind]bool{fsm.KindCreateTopic: true, fsm.KindStageRoutes: false, fsm.KindSetMember: false} {
		wantEqual(t, fmt.Sprint("kind ", kind), slices.Contains(fsm.Asked(), kind), want)
	}
}
