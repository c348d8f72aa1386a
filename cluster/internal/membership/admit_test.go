package membership

import (
	"cmp"
	"io"
	"strings"
	"testing"
	"time"

	"floe/cluster/internal/gossip"
	"floe/cluster/internal/lifecycle"
	"floe/cluster/internal/rpc"
	"floe/fsm"
)

// token adds a token that is valid for an hour, and whose secret is "secret".
func token(role fsm.Role) func(*fakeCluster) {
	return func(c *fakeCluster) {
		ends := time.Now().Add(time.Hour).UnixNano()
		c.apply(fsm.SetToken{Token: fsm.Token{Name: "t", Role: role, Hash: fsm.HashToken("secret"), Ends: ends}})
	}
}

// recorded leaves the record of node n4 from an attempt that did not reach Raft's configuration.
func recorded(incarnation uint64) func(*fakeCluster) {
	return func(c *fakeCluster) { c.apply(fsm.SetMember{Member: fsm.Member{ID: "n4", Incarnation: incarnation}}) }
}

func TestAdmitChecksARequestBeforeItChangesAnything(t *testing.T) {
	const added, addedByToken = "SetMember, AddNonvoter n4:9", "Batch, AddNonvoter n4:9"
	second, withToken := JoinRequest{Incarnation: 9}, JoinRequest{Incarnation: 9, Token: "secret"}
	replace := JoinRequest{ID: "n3", Replace: true}
	byToken := func(c *fakeCluster) { c.JoinByToken = true }
	encrypted := func(c *fakeCluster) { c.Keys = keyring(c.t, "ours") }
	for name, test := range map[string]struct {
		r          JoinRequest // by default, the first request of n4
		version    uint32
		key        string
		arrange    func(*fakeCluster)
		steps, err string
	}{
		"first request":    {arrange: busy},
		"second request":   {r: second, steps: added},
		"repeated request": {r: JoinRequest{ID: "n3", Incarnation: 7, Replace: true}},
		"older release":    {r: JoinRequest{Supports: fsm.ProgramVersion - 1}, err: rpc.CodeVersion},
		"oldest release":   {r: JoinRequest{Supports: fsm.OldestPeer}, version: fsm.OldestPeer},
		"busy":             {r: second, arrange: busy, err: rpc.CodeNotLeader},
		"record fails":     {r: second, arrange: failing("SetMember", &fsm.Refusal{Kind: fsm.ErrStale}), steps: "SetMember", err: ": "},
		"Raft fails":       {r: second, arrange: failing("AddNonvoter", io.EOF), steps: added, err: "EOF"},

		"id of a running member":     {r: JoinRequest{ID: "n2", Incarnation: 9}, err: "at n2:1, which is running"},
		"id of a dead member":        {r: JoinRequest{ID: "n3", Nonce: "new"}, err: "which does not answer"},
		"the caller itself responds": {r: JoinRequest{ID: "n2", Nonce: "n2"}, err: "which does not answer"},
		"removal not committed": {r: JoinRequest{ID: "n3"}, err: rpc.CodeNoQuorum,
			arrange: func(c *fakeCluster) { c.servers = c.servers[:2] }},
		"newer incarnation recorded during the wait": {r: second, err: "a newer incarnation", arrange: func(c *fakeCluster) {
			busy(c)
			time.AfterFunc(time.Second, func() { recorded(10)(c); c.unlock() })
		}},

		"replace":                 {r: replace, steps: "RemoveServer n3, DropMember"},
		"replace no member":       {r: JoinRequest{Replace: true}},
		"replace without a token": {r: replace, arrange: byToken, err: rpc.CodeToken},
		"replace without the key": {r: replace, arrange: encrypted, err: rpc.CodeKeys},

		"same key":       {key: "ours", arrange: encrypted},
		"other key":      {key: "theirs", arrange: encrypted, err: "has none of the gossip keys"},
		"missing key":    {arrange: encrypted, err: "has no gossip key"},
		"unexpected key": {key: "theirs", err: "is not encrypted"},

		"token":                          {r: withToken, arrange: token(""), steps: addedByToken},
		"token spent by this join":       {r: withToken, arrange: recorded(9), steps: added},
		"token spent by an earlier join": {r: withToken, arrange: recorded(8), err: "join_token: cluster c does not know"},
		"new token after an earlier join": {r: withToken, steps: addedByToken,
			arrange: func(c *fakeCluster) { recorded(8)(c); token("")(c) }},
		"token spent concurrently": {r: withToken, steps: "Batch", err: rpc.CodeToken, arrange: func(c *fakeCluster) {
			token("")(c)
			c.on["Batch"] = func() error { c.apply(fsm.DropToken{Name: "t"}); return nil }
		}},
		"expired token": {r: withToken, err: "join_token: the join token t expired",
			arrange: func(c *fakeCluster) { token("")(c); time.Sleep(time.Hour) }},
		"access token":                   {r: withToken, arrange: token(fsm.RoleCluster), err: "join_token: cluster c does not know"},
		"spent token that is not needed": {r: JoinRequest{Incarnation: 9, Token: "spent"}, steps: added},
		"no token despite access tokens": {arrange: token(fsm.RoleCluster), err: rpc.CodeToken},
		"no token during the bootstrap":  {arrange: func(c *fakeCluster) { byToken(c); c.BootstrapExpect = 4 }},
		"no token after the bootstrap":   {arrange: func(c *fakeCluster) { byToken(c); c.BootstrapExpect = 3 }, err: rpc.CodeToken},
		"no token after a user's change": {err: rpc.CodeToken,
			arrange: func(c *fakeCluster) { byToken(c); c.BootstrapExpect = 4; c.apply(fsm.CreateTopic{}) }},
	} {
		run(t, name, func(t *testing.T) {
			c, r := newCluster(t, cmp.Or(test.version, fsm.ProgramVersion), "vvV").arrange(test.arrange), test.r
			r.ID, r.Address, r.Supports = cmp.Or(r.ID, "n4"), "h:4", cmp.Or(r.Supports, fsm.ProgramVersion)
			c.JoinByToken = c.JoinByToken || r.Token == withToken.Token
			if test.key != "" {
				r.Keys = keyring(t, test.key).Proofs(r.claim())
			}
			reply, err := c.admit(within(t, time.Minute), r)
			wantError(t, err, test.err)
			equal(t, "the token is blamed", rpc.CodeOf(err) == rpc.CodeToken, strings.HasPrefix(test.err, rpc.CodeToken))
			equal(t, "keys logged", strings.Contains(c.log.String(), "no gossip key"), rpc.CodeOf(err) == rpc.CodeKeys && !r.Replace)
			c.wantSteps(test.steps)
			if err == nil && r.Incarnation != 0 {
				equal(t, "incarnation", reply.Incarnation, r.Incarnation)
			} else if err == nil && !lifecycle.IssuedAfter(reply.Incarnation, c.LastIndex()-1) {
				t.Errorf("incarnation %d is not newer than the log", reply.Incarnation)
			}
		})
	}
}

func TestAdmitRecordsTheNodeAndItsOrigin(t *testing.T) {
	long := strings.Repeat("x", 200)
	for requester, want := range map[string]string{"": "", long: ", asked by " + long, long + "x": "", "a\nb": ""} {
		c := newCluster(t, 5, "v").arrange(token(""))
		c.JoinByToken = true
		r := JoinRequest{
			ID: "n4", Incarnation: 9, Address: "h:4", Supports: fsm.ProgramVersion, Program: "p", NonVoter: true, Token: "secret", From: requester,
		}
		_, err := c.admit(t.Context(), r)
		wantError(t, err, "")
		equal(t, "origin", c.from, "peer h:4 node:n4 token:t"+want)
		equal(t, "origin once the token is spent", r.origin(c.View()), "peer h:4 node:n4"+want)
		wantText(t, "log", c.log.String(), "node added")
		address, _ := c.Book.Pick("n4")
		record := fsm.Member{
			ID: "n4", Incarnation: 9, Addresses: map[string][]string{"peer": {"h:4"}}, Supports: fsm.ProgramVersion, Program: "p", NonVoter: true,
		}
		if got, _ := c.View().Member("n4"); !got.Equal(record) || address != "h:4" || !c.tryLock() {
			t.Errorf("record = %+v, address = %q, or the lock is still held", got, address)
		}
	}
}

// A key proof is valid only for the id, process and address that it was made for.
func TestKeyProofCannotBeReusedByAnotherNode(t *testing.T) {
	load := func(key string) *gossip.Ring {
		ring, err := gossip.LoadRing("n", t.TempDir(), []byte(key), nil)
		if err == nil {
			err = ring.Change(gossip.KeyRequest{Action: "add", Key: []byte("fedcba9876543210")})
		}
		if err != nil {
			t.Fatal(err)
		}
		return ring
	}
	n := &Leader{Keys: load("0123456789abcdef")}
	r := JoinRequest{ID: "n4", Nonce: "4", Address: "h:4"}
	r.Keys = load("another secret..").Proofs(r.claim())
	if err := n.checkKeys(r); err != nil {
		t.Errorf("checkKeys with one shared key = %v, want nil", err)
	}
	for what, change := range map[string]func(*JoinRequest){
		"another id": func(r *JoinRequest) { r.ID = "n5" }, "another address": func(r *JoinRequest) { r.Address = "h:5" },
		"another process": func(r *JoinRequest) { r.Nonce = "5" }, "the id alone": func(r *JoinRequest) { r.Keys = []gossip.KeyProof{{ID: n.Keys.IDs()[0]}} },
	} {
		stolen := r
		change(&stolen)
		if err := n.checkKeys(stolen); rpc.CodeOf(err) != rpc.CodeKeys {
			t.Errorf("%s: got %v", what, err)
		}
	}
}

func TestJoinSentBeforeARemovalIsRefused(t *testing.T) {
	for _, r := range []JoinRequest{{ID: "n2", Incarnation: 7}, {ID: "n3", Replace: true}} {
		c := newCluster(t, 5, "vNN")
		r.Supports, r.Applied = fsm.ProgramVersion, c.LastIndex()
		_, err := c.remove(t.Context(), RemoveRequest{ID: "n2"})
		wantError(t, err, "")
		_, err = c.admit(t.Context(), r)
		wantError(t, err, errLateJoin.Error())
		c.wantSteps(removed)
		equal(t, "an undated request is late", c.predatesRemoval(JoinRequest{}), false)
		r.Applied++
		_, err = c.admit(t.Context(), r)
		wantError(t, err, "")
	}
}
