package fsm_test

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"testing"

	"floe/fsm"
	"floe/routing"
	"floe/routing/derive"
	"floe/topics"
)

// graphNode returns a node whose graph has one record of each kind.
func graphNode() *node {
	n := newNode()
	for _, op := range []fsm.Op{
		fsm.SetMember{Member: fsm.Member{ID: "n1", Incarnation: 1, Addresses: map[string][]string{"peer": {"127.0.0.2:7400"}}, Program: "devel", Supports: 1}},
		fsm.SetCluster{Cluster: fsm.Peer{Name: "east", ID: "c9", Addresses: []string{"h:1"}}},
		fsm.CreateTopic{Name: "a"},
		fsm.CreateTopic{Name: "b"},
		fsm.Link{From: "a", To: "b", Cost: -3},
		fsm.Link{From: "b", Remote: &topics.Remote{Identity: topics.Identity{Name: "topic.b", Category: "Other"}, Proxy: []byte{1, 2}}},
		fsm.Subscribe{Topic: "a", Subscription: topics.Subscription{Identity: topics.Identity{Name: "s"}, Proxy: []byte{3}, QoS: []topics.Setting{{Key: "retryCount", Value: "2"}}}},
	} {
		n.do(fsm.Command{Request: fsm.RequestID{byte(n.index), 9}, Op: op})
	}
	return n
}

// goldenSnapshots returns the states that have golden snapshots. Users have snapshots in these formats, so golden files
// may be added but never changed.
func goldenSnapshots() map[string]*node {
	return map[string]*node{"graph": graphNode(), "routes": routesNode(), "apps": appsNode(), "facts": factsNode(), "restore": restoringNode(), "messages": messagesNode(), "tokens": tokensNode(),
		"grants": protectedNode(), "version6": version6Node(), "version12": version12Node(), "version13": version13Node(),
		"provisional": provisionalNode()}
}

// version6Node adds a policy, standby mode, an exception, certificates and the access default to factsNode.
func version6Node() *node {
	n := factsNode()
	commands := golden()
	for _, op := range []fsm.Op{
		fsm.RaiseVersion{Version: fsm.Version6},
		commands["set-policy"].Op,
		commands["set-standby"].Op,
		commands["change-exceptions"].Op,
		commands["revoke-certificate"].Op,
		fsm.CreateTopic{Name: "t"},
		mayOnlySubscribe("cert:a", "t"),
		commands["access-default"].Op,
		subscribeWith("certified", credential("c2", 9, "ca")),
	} {
		if refused := n.op(op).Refused; refused != nil {
			panic(fmt.Sprintf("%T: %v", op, refused))
		}
	}
	return n
}

// version12Node adds Slice definitions, a policy without a limit, a former secret and vacated addresses to tokensNode.
func version12Node() *node {
	n := tokensNode()
	n.op(fsm.RaiseVersion{Version: fsm.Version12})
	n.op(registerKPI)
	for _, op := range []fsm.Op{
		golden()["set-slice"].Op,
		fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", Durable: true}},
		fsm.RenewToken{Name: "root", Secret: fsm.Secret{Hash: fsm.HashToken("c"), Made: 8}},
		vacate(n, registerKPI.Name),
	} {
		if refused := n.op(op).Refused; refused != nil {
			panic(fmt.Sprintf("%T: %v", op, refused))
		}
	}
	return n
}

// version13Node has latest values' periods, and the access of another cluster's backup.
func version13Node() *node {
	backup := changedAt(nodeAt(fsm.Version13), 0, addToken("root", fsm.RoleCluster), addToken("gone", fsm.RoleRead),
		fsm.DropToken{Name: "gone"}, setLatest("robot.>"))
	var data bytes.Buffer
	if err := backup.View().WriteBackup(&data); err != nil {
		panic(err)
	}

	n := emptyNode()
	for _, op := range []fsm.Op{
		fsm.Init{ClusterID: "another", Version: fsm.Version13, Instance: "IceStorm"},
		fsm.StageRestore{Data: data.Bytes()},
		fsm.CommitRestore{Parts: 1, Access: true},
		setLatest("site.*"),
	} {
		if refused := n.op(op).Refused; refused != nil {
			panic(fmt.Sprintf("%T: %v", op, refused))
		}
	}
	if v := n.View(); v.AccessSource == (fsm.AccessSource{}) || len(v.LatestPeriods) != 2 {
		panic("the state lacks what version 13 adds")
	}
	return n
}

// routesNode adds one route record of each kind, and an uncommitted load, to graphNode.
func routesNode() *node {
	n := graphNode()
	n.op(fsm.RaiseVersion{Version: 2})
	text := `newrt|start
mse|20|-1|a:1,b:1;c:1
mse|20,d:1|-1|%meid
del|20,e:1|-1
mse|21|3|a:1
newrt|end|4
meid_map|start
mme_ar|e2:1|g1 g2 g3
mme_ar|e1:1|g4
mme_del|g3
meid_map|end|3
`
	n.op(fsm.ChangeRoutes{Blocks: blocks(text)})
	n.op(fsm.StageRoutes{Load: 7, Blocks: blocks("newrt|start\nmse|30|-1|x:1\nnewrt|end\nmeid_map|start\nmme_del|g1\nmeid_map|end\n")})
	return n
}

// appsNode adds apps and distribution settings to routesNode.
func appsNode() *node {
	n := routesNode()
	mtype := int32(20)
	n.op(fsm.RaiseVersion{Version: 3})
	for _, op := range []fsm.Op{
		fsm.RegisterApp{Name: "app2:4560", Control: []string{"app2:4561", "10.0.0.6:4561"}, Node: "n1", Time: 5},
		fsm.RegisterApp{Name: "app1:4560", Control: []string{"app1:4561"}, Node: "n1", Time: 6},
		fsm.AckApps{Acks: []fsm.AppAck{{Name: "app1:4560", Serial: n.index + 2, Version: 12}}},
		fsm.SetServing{Out: []string{"n1"}, Assign: []fsm.Assignment{{Name: "app2:4560", Serial: n.index + 1, Node: "n2"}}},
		fsm.SetRelay{On: true, MType: &mtype},
		fsm.SetProbed{Dead: []string{"b:1"}},
	} {
		n.op(op)
	}
	return n
}

// tokensNode adds tokens to graphNode.
func tokensNode() *node {
	n := graphNode()
	n.op(fsm.RaiseVersion{Version: 3})
	n.op(fsm.SetToken{Token: fsm.Token{Name: "root", Role: fsm.RoleCluster, Hash: fsm.HashToken("a"), Made: 5}})
	n.op(fsm.SetToken{Token: fsm.Token{Name: "join-1", Hash: fsm.HashToken("b"), Made: 6, Ends: 7}})
	return n
}

// factsNode adds derived routes and MEIDs to routesNode.
func factsNode() *node {
	n := routesNode()
	n.op(fsm.RaiseVersion{Version: 3})
	n.op(fsm.ChangeFacts{Changes: []derive.Change{
		{Kind: derive.SetConfig, Config: &derive.Config{Components: []derive.Component{{Name: "SUBMAN", FQDN: "sub", Port: 4560}}}},
		{Kind: derive.PutE2T, E2T: "e2t:38000", RANs: []string{"g1", "g7"}},
		{Kind: derive.Subscribe, SubID: 9, Endpoint: "xapp:4560"},
		{Kind: derive.AddRoute, Route: &derive.Route{MType: 21, SubID: 3, Groups: [][]string{{"h:1"}}}},
	}})
	return n
}

// blocks parses a route table text into the form used in commands.
func blocks(text string) []fsm.RouteBlock {
	p := routing.Parse(text, routing.Options{})
	if err := p.Err(); err != nil {
		panic(err)
	}
	return fsm.RouteBlocks(p.Update)
}

func TestSnapshotsMatchGoldenFiles(t *testing.T) {
	for name, n := range goldenSnapshots() {
		got := snapshotOf(t, n.State)
		want := goldenBytes(t, filepath.Join("testdata", "snapshots", name+".hex"), got)
		back := restored(t, want)
		if again := snapshotOf(t, back.State); !bytes.Equal(again, want) || back.View().Digest() != n.View().Digest() {
			t.Errorf("%s: the restored state differs", name)
		}
	}
}

// FuzzRestore restores arbitrary data with a valid checksum. The result must be a state that survives a round trip, or
// an error that leaves the old state unchanged.
func FuzzRestore(f *testing.F) {
	for _, n := range goldenSnapshots() {
		b := snapshotOf(f, n.State)
		f.Add(b[:len(b)-sha256.Size])
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		sum := sha256.Sum256(body)
		s := graphNode().State
		before := s.View()
		err := s.Restore(io.NopCloser(bytes.NewReader(append(bytes.Clone(body), sum[:]...))))
		if err != nil {
			if !errors.Is(err, fsm.ErrSnapshot) || s.View() != before {
				t.Fatalf("%v, state changed: %t", err, s.View() != before)
			}
			return
		}
		once := snapshotOf(t, s)
		if again := snapshotOf(t, restored(t, once).State); !bytes.Equal(once, again) {
			t.Fatal("the snapshot changed in a second round trip")
		}
	})
}
