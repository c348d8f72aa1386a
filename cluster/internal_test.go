package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"reflect"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"floe/cluster/internal/gossip"
	"floe/cluster/internal/peers"
	"floe/cluster/internal/storage"
	"floe/cluster/logstore"
	"floe/cluster/logstore/faulty"
	"floe/fsm"
	"floe/scripts/floetest/virtual"
)

func TestSealRoundTrip(t *testing.T) {
	for _, body := range []string{"", "x", "a body"} {
		node, cluster, got, err := unseal(seal("n1", "c1", []byte(body)))
		if err != nil || node != "n1" || cluster != "c1" || string(got) != body {
			t.Errorf("got %q, %q, %q, %v", node, cluster, got, err)
		}
	}
	for _, bad := range []string{"", "\x01", "\x02\x02n1\x00", "\x01\x02n", "\x01\x00\x00", "\x01\x02n1\x05c", "\x01\x02a/\x00"} {
		if _, _, _, err := unseal([]byte(bad)); err == nil {
			t.Errorf("%q was read", bad)
		}
	}
}

func FuzzUnseal(f *testing.F) {
	f.Add(seal("n1", "", nil))
	f.Add(seal("n1", "8d0c1e9e-4a55-4c11-9d2b-0a6f6b0c5a11", []byte("{}")))
	f.Fuzz(func(t *testing.T, b []byte) {
		node, cluster, body, err := unseal(b)
		if err == nil && !bytes.Equal(seal(node, cluster, body), b) {
			t.Errorf("%q reads as %q %q %q", b, node, cluster, body)
		}
	})
}

// U01: the error says who can be reached, how many it takes, who led last, and what to try.
func TestNoQuorumText(t *testing.T) {
	for want, e := range map[string]NoQuorum{
		"no quorum: 1 of 3 voters reachable, 2 needed; start 1 more, or see floe recover if they are permanently lost":                    {Voters: 3, Reachable: 1},
		"no quorum: 2 of 5 voters reachable, 3 needed, last leader n1; start 1 more, or see floe recover if they are permanently lost; x": {Voters: 5, Reachable: 2, LastLeader: "n1", Reason: "x"},
		"no quorum: 2 of 3 voters reachable, 2 needed, last leader n1; an election is under way, try again":                               {Voters: 3, Reachable: 2, LastLeader: "n1"},
		"no quorum: 2 of 3 voters reachable, 2 needed; x":                                                                                 {Voters: 3, Reachable: 2, Reason: "x"},
		"no quorum: left": {Reason: "left"},
	} {
		if diff := cmp.Diff(e.Error(), want); diff != "" {
			t.Error(diff)
		}
	}
}

func TestTimingBounds(t *testing.T) {
	for _, timing := range []Timing{LAN, Fast, WAN} {
		bound := timing.noLeaderAfter() + timing.askTime()
		if want := min(2*timing.Election+time.Second, 4750*time.Millisecond); bound != want {
			t.Errorf("%v: got %v, want %v", timing, bound, want)
		}
	}
	if _, err := ParseTiming("slow"); err == nil {
		t.Error("timing slow was read")
	}
}

// TestIncarnationsGrow: later log positions give larger numbers.
func TestIncarnationsGrow(t *testing.T) {
	last := uint64(0)
	for index := range uint64(100) {
		now := newIncarnation(index)
		if now <= last {
			t.Fatalf("incarnation %d at index %d after %d", now, index, last)
		}
		last = now
	}
}

// The proof of a secret is good for the node that shows it, at its address.
func TestProofIsOfOneNode(t *testing.T) {
	load := func(key string) *gossip.Ring {
		ring, err := gossip.LoadRing("n", t.TempDir(), []byte(key), nil)
		if err == nil {
			err = ring.Change(gossip.KeyOrder{Do: "add", Key: []byte("fedcba9876543210")})
		}
		if err != nil {
			t.Fatal(err)
		}
		return ring
	}
	n := &Node{ring: load("0123456789abcdef")}
	n.identity.Store(&logstore.Identity{ClusterID: "c"})
	r := joinRequest{ID: "n4", Nonce: "4", Address: "h:4"}
	r.Keys = load("another secret..").Proofs(r.claim())
	if err := n.checkKeys(r); err != nil {
		t.Errorf("one of two secrets: %v", err)
	}
	for what, change := range map[string]func(*joinRequest){
		"another id": func(r *joinRequest) { r.ID = "n5" }, "another address": func(r *joinRequest) { r.Address = "h:5" },
		"another process": func(r *joinRequest) { r.Nonce = "5" }, "the id alone": func(r *joinRequest) { r.Keys = []gossip.KeyProof{{ID: n.ring.IDs()[0]}} },
	} {
		stolen := r
		change(&stolen)
		if err := n.checkKeys(stolen); codeOf(err) != CodeKeys {
			t.Errorf("%s: got %v", what, err)
		}
	}
}

// TestPromisesAreExclusive: who promised to one promises to no other, and
// founds nothing itself.
func TestPromisesAreExclusive(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := &Node{id: "n5", cfg: Config{BootstrapExpect: 3}}
		n.identity.Store(&logstore.Identity{State: logstore.New})
		ask := func(id, nonce string) bool {
			r, err := n.givePromise(t.Context(), id, promiseRequest{ID: id, Nonce: nonce})
			if err != nil {
				t.Error(err)
			}
			return r.Given
		}
		if ask("n7", "7") {
			t.Error("promised to a larger id")
		}
		for range 2 {
			if !ask("n2", "2") {
				t.Error("no promise, or none again for the same")
			}
		}
		if ask("n1", "1") || n.seek(true) {
			t.Error("promised twice")
		}
		time.Sleep(promiseFor + time.Second) // of virtual time
		if !n.seek(true) || ask("n1", "1") {
			t.Error("a promise held for ever, or was given while seeking")
		}
		n.seek(false)
		n.identity.Store(&logstore.Identity{State: logstore.Member})
		if ask("n1", "1") {
			t.Error("a member promised")
		}
	})
}

// TestIdentityWaitsForNoDisk: who the node is can be told while a change of
// it is being written.
func TestIdentityWaitsForNoDisk(t *testing.T) {
	n := &Node{id: "n1", cfg: Config{DataDir: t.TempDir()}}
	n.identity.Store(&logstore.Identity{NodeID: "n1", Incarnation: "1", State: logstore.New})
	err := n.updateIdentity(func(id *logstore.Identity) {
		id.State = logstore.Left
		if got := n.Identity().State; got != logstore.New {
			t.Errorf("during the change: got %s, want %s", got, logstore.New)
		}
		n.listProblems()
	})
	if err != nil || n.Identity().State != logstore.Left {
		t.Errorf("got %v, %v", n.Identity(), err)
	}
}

// TestFuturesEndWithTheHalf: a future that raft forgot does not hold up a
// stop. It fails where a new version of raft needs bind to change.
func TestFuturesEndWithTheHalf(t *testing.T) {
	h := &half{gone: make(chan struct{})}
	r, transport := idleRaft(t)
	defer transport.Close()
	for name, request := range map[string]func() raft.Future{
		"verify":   r.VerifyLeader,
		"transfer": func() raft.Future { return r.LeadershipTransfer() },
		"apply":    func() raft.Future { return r.Apply(nil, 0) },
	} {
		f := request()
		if err := f.Error(); !errors.Is(err, raft.ErrNotLeader) {
			t.Errorf("%s: %v", name, err)
		}
		f = request()
		h.bind(f)
		v := reflect.Indirect(reflect.ValueOf(f)).FieldByName("ShutdownCh")
		if !v.IsValid() || v.IsNil() {
			t.Errorf("%s: not bound", name)
		}
	}
	if err := r.Shutdown().Error(); err != nil {
		t.Error(err)
	}
}

// idleRaft is a raft that has no configuration and does nothing.
func idleRaft(t *testing.T) (*raft.Raft, *raft.InmemTransport) {
	t.Helper()
	c := raft.DefaultConfig()
	c.LocalID, c.Logger, c.BatchApplyCh = "idle", hclog.NewNullLogger(), true
	_, transport := raft.NewInmemTransport("idle")
	store := raft.NewInmemStore()
	r, err := raft.NewRaft(c, fsm.New(fsm.Config{}), store, store, raft.NewInmemSnapshotStore(), transport)
	if err != nil {
		t.Fatal(err)
	}
	return r, transport
}

// stingy is a Caller whose nodes promise nothing, apart from some.
type stingy map[string]bool

func (s stingy) Call(_ context.Context, address, _ string, _ []byte) ([]byte, error) {
	return json.Marshal(promiseReply{Given: s[address]})
}

func TestFoundingNeedsAllPromises(t *testing.T) {
	for _, test := range []struct {
		given stingy
		want  bool
	}{
		{stingy{}, false},
		{stingy{"h:2": true}, false},
		{stingy{"h:2": true, "h:3": true}, true},
	} {
		n := &Node{id: "n1", cfg: Config{Network: Network{Caller: test.given}}}
		n.identity.Store(&logstore.Identity{State: logstore.New})
		others := map[string]nodeInfo{"n2": {Address: "h:2"}, "n3": {Address: "h:3"}}
		if got := n.collect(t.Context(), others, 2); got != test.want {
			t.Errorf("%v: got %v, want %v", test.given, got, test.want)
		}
	}
}

// TestTestimony: who is older, and who is not.
func TestTestimony(t *testing.T) {
	for name, test := range map[string]struct {
		seen  *logstore.Sight
		state logstore.Phase
		older bool
	}{
		"nothing seen":        {nil, logstore.Member, false},
		"as it is":            {&logstore.Sight{Incarnation: 5, Index: 100, VoteTerm: 3}, logstore.Member, false},
		"less":                {&logstore.Sight{Incarnation: 5, Index: 99, VoteTerm: 2}, logstore.Member, false},
		"more entries":        {&logstore.Sight{Incarnation: 5, Index: 101, VoteTerm: 3}, logstore.Member, true},
		"a later vote":        {&logstore.Sight{Incarnation: 5, Index: 100, VoteTerm: 4}, logstore.Member, true},
		"while it joins":      {&logstore.Sight{Incarnation: 5, Index: 101}, logstore.Joining, true},
		"of its former life":  {&logstore.Sight{Incarnation: 4, Index: 900, VoteTerm: 9}, logstore.Member, false},
		"of a node that left": {&logstore.Sight{Incarnation: 5, Index: 900}, logstore.Left, false},
	} {
		store, err := logstore.Open(t.TempDir(), logstore.Config{Backend: faulty.NewMem().Open})
		if err != nil {
			t.Fatal(err)
		}
		if err := store.StoreLog(&raft.Log{Index: 100, Term: 1}); err != nil {
			t.Fatal(err)
		}
		n := &Node{id: "n1", disk: &storage.Disk{Store: store, Snaps: new(logstore.Snapshots)}, state: fsm.New(fsm.Config{}), witness: peers.NewWitness(nil), fatal: make(chan error, 1)}
		n.identity.Store(&logstore.Identity{NodeID: "n1", ClusterID: "c", State: test.state, Incarnation: "5", VoteTerm: 3})
		n.testify(nodeInfo{ID: "n2", Cluster: "c", Seen: test.seen})
		if got := len(n.fatal) == 1; got != test.older {
			t.Errorf("%s: refused: %v, want %v", name, got, test.older)
		}
	}
}

// What older releases cannot read is sent only from the version that introduced it.
func TestVersionGates(t *testing.T) {
	for version := uint32(2); version <= fsm.ProgramVersion; version++ {
		n := &Node{state: fsm.New(fsm.Config{}), cfg: Config{BootstrapExpect: 3, Instance: DefaultInstance}}
		n.identity.Store(&logstore.Identity{ClusterID: "c"})
		n.foundersVersion.Store(version)
		first := n.initCommand()
		data, err := fsm.Command{Op: first}.Encode()
		if err != nil || (first.ExpectedVoters != 0) != (version >= 4) {
			t.Errorf("version %d begins with %+v: %v", version, first, err)
		}
		n.state.Apply(&raft.Log{Index: 1, Data: data})
		if label := (labels{"n1", n.clusterID, n.raftAddress, n.state}).labelFor("n2"); (label != nil) != (version >= 3) {
			t.Errorf("version %d has the label %q", version, label)
		}
		n.identity.Store(&logstore.Identity{ClusterID: "c#1-x"})
		if err := n.mayEnter(joinRequest{Supports: version}); (err == nil) != (version >= 3) {
			t.Errorf("version %d joins a recovered cluster: %v", version, err)
		}
	}
}
