package raftnet

import (
	"errors"
	"io"
	"slices"
	"testing"

	"github.com/hashicorp/raft"
)

func TestMemberAddressRoundTrip(t *testing.T) {
	for incarnation, want := range map[uint64]string{0: "n1", 42: "n1:42"} {
		address := MemberAddress("n1", incarnation)
		if id, parsed := ParseMemberAddress(address); string(address) != want || id != "n1" || parsed != incarnation {
			t.Errorf("address = %q, parsed as %q, %d; want %q", address, id, parsed, want)
		}
	}
}

// configurable returns a follower's gate, and a function that gives node n2 an address in the follower's latest
// configuration, without committing it. The address "" removes n2.
func configurable(t *testing.T) (*Gate, func(raft.ServerAddress)) {
	leader, _, _, _ := gates(t)
	g := raftFollower(t, leader, &recordingFSM{}, func(uint64) {})
	last := uint64(1)
	return g, func(n2 raft.ServerAddress) {
		c := raft.Configuration{Servers: []raft.Server{{ID: "far", Address: "far"}}}
		if n2 != "" {
			c.Servers = append(c.Servers, raft.Server{ID: "n2", Address: n2})
		}
		entry := &raft.Log{Index: last + 1, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(c)}
		r := raft.AppendEntriesRequest{
			RPCHeader: headerFrom(leader, "near"), Term: 1, PrevLogEntry: last, PrevLogTerm: 1, Entries: []*raft.Log{entry},
		}
		var reply raft.AppendEntriesResponse
		if err := leader.AppendEntries("far", g.LocalAddr(), &r, &reply); err != nil || !reply.Success {
			t.Fatalf("append a configuration: %+v, %v", reply, err)
		}
		last++
	}
}

func TestCallCountsOnlyTheIncarnationInTheLatestConfiguration(t *testing.T) {
	g, configure := configurable(t)
	for name, test := range map[string]struct {
		before, during, dialled raft.ServerAddress
		counts                  bool
	}{
		"unchanged":                 {"n2:7", "n2:7", "n2:7", true},
		"replaced":                  {"n2:7", "n2:8", "n2:7", false},
		"fenced for the first time": {"n2", "n2:7", "n2", true},
		"removed":                   {"n2:7", "", "n2:7", true},
		"former member":             {"", "", "n2:5", true},
		"former member, replaced":   {"", "n2:8", "n2:5", false},
	} {
		for _, failure := range []error{nil, io.EOF} {
			configure(test.before)
			err := g.call("n2", "n2:5", controlPool, func(_ *raft.NetworkTransport, to raft.ServerAddress) error {
				if to != test.dialled {
					t.Errorf("%s: dialled %q, want %q", name, to, test.dialled)
				}
				configure(test.during)
				return failure
			})
			if failure == nil && (err == nil) != test.counts || failure != nil && !errors.Is(err, failure) {
				t.Errorf("%s: the request returned %v, and call %v", name, failure, err)
			}
			if kept := len(g.pools.nodes()) > 0; kept != (test.during != "") {
				t.Errorf("%s: connections kept = %v", name, kept)
			}
		}
	}
}

// Raft passes the address that a node had when its replication or the election began.
func TestEveryRequestGoesToTheConfiguredAddress(t *testing.T) {
	g, configure := configurable(t)
	configure("")
	_, far, _, _ := gates(t)
	var located []raft.ServerAddress
	g.Locate = func(member raft.ServerAddress) raft.ServerAddress {
		located = append(located, member)
		return far.LocalAddr()
	}
	for name, send := range requestSenders(g, far) {
		located = nil
		if err := send(); err != nil || !slices.Equal(slices.Compact(located), []raft.ServerAddress{"far"}) {
			t.Errorf("%s went to %q: %v", name, located, err)
		}
	}
	if _, err := g.AppendEntriesPipeline("far", far.LocalAddr()); err == nil {
		t.Error("a pipeline bypasses the gate")
	}
}

func TestConnectionsServeOneIncarnationOfAMember(t *testing.T) {
	g, configure := configurable(t)
	transportTo := func(n2 raft.ServerAddress) (used *raft.NetworkTransport) {
		configure(n2)
		_ = g.call("n2", "", logPool, func(t *raft.NetworkTransport, _ raft.ServerAddress) error { used = t; return nil })
		g.DropFormerMembers()
		return used
	}
	old := transportTo("n2:7")
	if transportTo("n2:7") != old || old.IsShutdown() {
		t.Error("a member's connections were not reused")
	}
	next := transportTo("n2:8")
	if next == old || !old.IsShutdown() {
		t.Error("the connections to a replaced incarnation stay open")
	}
	if got := (&Raft{Gate: g}).Incarnation("n2"); got != 8 {
		t.Errorf("Incarnation = %d, want 8", got)
	}
	configure("")
	if g.DropFormerMembers(); !next.IsShutdown() {
		t.Error("the connections to a removed node stay open")
	}
}

func TestGateForgetsOnlyFormerMembers(t *testing.T) {
	g, configure := configurable(t)
	g.recordReplicated("n2")
	g.full["n2"] = "no space"
	g.Reads.confirm("n2", confirmation{term: 1, ticket: 1})
	recordsWith := func(n2 raft.ServerAddress) int {
		configure(n2)
		g.DropFormerMembers()
		return len(g.links) + len(g.full) + len(g.Reads.confirmed)
	}
	if got := recordsWith("n2:7"); got != 3 {
		t.Errorf("%d records of a member, want 3", got)
	}
	if got := recordsWith(""); got != 0 {
		t.Errorf("%d records of a former member", got)
	}
}
