package membership

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"testing"
	"time"

	"floe/cluster/internal/discovery"
	"floe/cluster/internal/rpc"
	"floe/cluster/wake"
	"floe/fsm"
)

const removed = "RemoveServer n2, DropMember"

func TestRemoveKeepsAQuorumThatCanStoreChanges(t *testing.T) {
	const notified = removed + ", cluster.recheck n2:1"
	full := func(c *fakeCluster) { c.hellos["n3"].Full = true }
	replace := RemoveRequest{replace: true}
	for name, test := range map[string]struct {
		nodes           string
		r               RemoveRequest // by default, for n2
		arrange         func(*fakeCluster)
		want            Removal
		steps, err, log string
		takes           time.Duration
	}{
		"dead voter": {nodes: "vVv", want: Removal{Voter: true}, steps: removed, log: "node removed"},
		"live voter": {nodes: "vvvV", want: Removal{true, true}, steps: notified, log: "node removed"},
		"non-voter leaves": {nodes: "vn", r: RemoveRequest{Leave: true, Incarnation: 7},
			want: Removal{Online: true}, steps: removed, log: "node removed"},
		"needed voter":      {nodes: "vvVnn", err: "2 voters, 1 of them reachable, and needs 2: it would lose quorum; bring nodes back first, or remove --force"},
		"forced":            {nodes: "vvV", r: RemoveRequest{Force: true}, err: "permanently lost", takes: forcedWait},
		"full voter needed": {nodes: "vvv", arrange: full, err: "node n3 cannot", takes: settleWait},
		"full voter spare":  {nodes: "vvvv", arrange: full, want: Removal{true, true}, steps: notified, log: "node removed"},
		"last voter":        {nodes: "vn", r: RemoveRequest{ID: "n1"}, err: rpc.CodeLastNode},
		"leader":            {nodes: "vv", r: RemoveRequest{ID: "n1"}, steps: "Offer n2", err: rpc.CodeNotLeader},
		"leader without a successor": {nodes: "vv", r: RemoveRequest{ID: "n1"}, err: rpc.CodeLagging, takes: 3 * time.Second,
			arrange: func(c *fakeCluster) { c.hellos["n2"].Applied-- }},
		"unknown node":      {nodes: "v", err: rpc.CodeUnknownNode},
		"older incarnation": {nodes: "vn", r: RemoveRequest{Incarnation: 6}, err: rpc.CodeUnknownNode},
		"only a record":     {nodes: "v", r: RemoveRequest{ID: "n4"}, arrange: recorded(7), steps: "DropMember"},
		"deposed":           {nodes: "vn", arrange: func(c *fakeCluster) { c.deposed = true }, err: rpc.CodeNotLeader},
		"busy":              {nodes: "vn", arrange: busy, err: rpc.CodeNotLeader, takes: time.Minute},
		"outcome unknown": {nodes: "vn", steps: "RemoveServer n2", err: rpc.CodeUnknown,
			arrange: failing("RemoveServer", &rpc.UnknownOutcome{Cause: io.EOF})},
		"record stays":                 {nodes: "vN", arrange: failing("DropMember", io.EOF), steps: removed, log: "cannot delete the record"},
		"responds again":               {nodes: "vn", r: RemoveRequest{automatic: true}, err: "responds again"},
		"replace a node that follows":  {nodes: "vN", r: replace, arrange: func(c *fakeCluster) { clear(c.lost) }, err: rpc.CodeDuplicate},
		"replace a node that responds": {nodes: "vn", r: replace, arrange: func(c *fakeCluster) { c.lost["n2"] = true }, err: rpc.CodeDuplicate},
		"replace without a quorum":     {nodes: "vVV", r: replace, err: rpc.CodeQuorum},
	} {
		run(t, name, func(t *testing.T) {
			c, start := newCluster(t, fsm.ProgramVersion, test.nodes).arrange(test.arrange), time.Now()
			test.r.ID = cmp.Or(test.r.ID, "n2")
			locks := len(c.Changing)
			c.on["Poll"] = func() error {
				equal(t, "removal announced", c.isRemoving(test.r.ID), true)
				equal(t, "the leader's removal announced", c.isRemoving("n1"), test.r.ID == "n1")
				return nil
			}
			got, err := c.remove(within(t, time.Minute), test.r)
			wantError(t, err, test.err)
			c.wantSteps(test.steps)
			equal(t, "reply", got, test.want)
			equal(t, "duration", time.Since(start), test.takes)
			equal(t, "locks held", len(c.Changing), locks)
			equal(t, "still announced", c.isRemoving(test.r.ID), !c.servers.Has(test.r.ID))
			wantText(t, "log", c.log.String(), test.log)
		})
	}
}

func TestAutoRemoveWaitsForAnUnbrokenSilence(t *testing.T) {
	// during applies a change in the fifth round, and its reversal two rounds later.
	during := func(change func(c *fakeCluster, on bool)) func(*fakeCluster) {
		return func(c *fakeCluster) {
			round := 0
			c.on["Poll"] = func() error {
				if round++; round == 5 || round == 7 {
					change(c, round == 5)
				}
				return nil
			}
		}
	}
	for name, test := range map[string]struct {
		nodes   string
		arrange func(*fakeCluster)
		second  time.Duration // in which n2 is removed, or 0 for never
		log     string
	}{
		"voter":              {"vVvv", nil, 11, "removing an unreachable"},
		"too few voters":     {"vVvn", nil, 0, ""},
		"one node at a time": {"vNN", nil, 11, "removing an unreachable"},
		"no quorum":          {"vVVV", nil, 0, "cannot remove"},
		"follows briefly":    {"vN", during(func(c *fakeCluster, on bool) { c.lost["n2"] = !on }), 16, "node removed"},
		"responds briefly": {"vN", during(func(c *fakeCluster, on bool) {
			if delete(c.hellos, "n2"); on {
				c.hellos["n2"] = new(discovery.Hello)
			}
		}), 16, "node removed"},
		"joins again": {"vN", during(func(c *fakeCluster, on bool) {
			if c.servers = c.servers.Without("n2"); !on {
				c.servers = append(c.servers, fsm.Server{ID: "n2"})
			}
		}), 18, "node removed"},
	} {
		run(t, name, func(t *testing.T) {
			c, start := newCluster(t, fsm.ProgramVersion, test.nodes).arrange(test.arrange), time.Now()
			c.on["RemoveServer"] = func() error { equal(t, "time", time.Since(start), test.second*time.Second); return nil }
			c.AutoRemove(t.Context(), 0, 3, nil) // disabled
			c.AutoRemove(within(t, cmp.Or(test.second, 30)*time.Second+1), 10*time.Second, 3, new(wake.Broadcast))
			if test.second != 0 {
				c.wantSteps(removed)
			}
			wantText(t, "log", c.log.String(), test.log)
		})
	}
	run(t, "elected again", func(t *testing.T) {
		c, start, roleChanged := newCluster(t, fsm.ProgramVersion, "vN"), time.Now(), new(wake.Broadcast)
		c.Raft = deposedUntil{c, start.Add(5 * time.Second), start.Add(19500 * time.Millisecond)}
		time.AfterFunc(20*time.Second, roleChanged.Fire)
		c.on["RemoveServer"] = func() error { equal(t, "time", time.Since(start), 31*time.Second); return nil }
		c.AutoRemove(within(t, time.Minute), 10*time.Second, 3, roleChanged)
		c.wantSteps(removed)
	})
}

func TestAutoRemoveStartsAgainAfterThisLeaderWasAway(t *testing.T) {
	pause := func(*wake.Broadcast) { time.Sleep(time.Minute) }
	for name, test := range map[string]struct {
		poll   int // during which the leader is away
		away   func(roleChanged *wake.Broadcast)
		second time.Duration
	}{
		"paused":                             {5, pause, 75},
		"paused in the last check":           {12, pause, 82},
		"deposed and elected within a round": {5, (*wake.Broadcast).Fire, 15},
	} {
		run(t, name, func(t *testing.T) {
			c, start, roleChanged := newCluster(t, fsm.ProgramVersion, "vN"), time.Now(), new(wake.Broadcast)
			polls := 0
			c.on["Poll"] = func() error {
				polls++
				if polls == test.poll {
					test.away(roleChanged)
				}
				return nil
			}
			c.on["RemoveServer"] = func() error { equal(t, "time", time.Since(start), test.second*time.Second); return nil }
			c.AutoRemove(within(t, 2*time.Minute), 10*time.Second, 3, roleChanged)
			c.wantSteps(removed)
		})
	}
}

// deposedUntil is a Raft that does not lead for some time.
type deposedUntil struct {
	Raft
	from, until time.Time
}

func (d deposedUntil) Leads() bool { return time.Now().Before(d.from) || time.Now().After(d.until) }

func TestRemovalWithoutAnOperatorIsMarked(t *testing.T) {
	for r, want := range map[RemoveRequest]bool{{Leave: true}: false, {Unplanned: true}: true, {replace: true}: true, {automatic: true}: true} {
		equal(t, "unplanned", r.drop().Unplanned, want)
	}
}

func TestRemovalOfTheLeaderIsRepeatedIfItsCallerHearsOfTheSuccessorFirst(t *testing.T) {
	for cancels, want := range map[bool]string{true: rpc.CodeNotLeader, false: rpc.CodeUnchanged} {
		run(t, fmt.Sprint(cancels), func(t *testing.T) {
			ctx, cancel := context.WithCancel(within(t, time.Minute))
			defer cancel()
			c := newCluster(t, fsm.ProgramVersion, "vvv")
			c.on["Offer"] = func() error {
				if cancels {
					cancel()
				}
				return context.Canceled
			}
			_, err := c.remove(ctx, RemoveRequest{ID: "n1"})
			equal(t, "code", rpc.CodeOf(err), want)
		})
	}
}
