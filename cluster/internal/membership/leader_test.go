package membership

import (
	"io"
	"testing"

	"floe/fsm"
)

func TestMaintainFencesVotersAndPromotesJoiners(t *testing.T) {
	const promoted = "AddVoter n2:7"
	bare := func(c *fakeCluster) { c.bare = map[string]bool{"n1": true, "n3": true} }
	for name, test := range map[string]struct {
		nodes               string
		arrange             func(*fakeCluster)
		done                bool
		steps, log, problem string
	}{
		"nothing to do":  {nodes: "vvn", done: true},
		"bare voters":    {nodes: "vvv", arrange: bare, steps: "AddVoter n1:7, AddVoter n3:7", done: true},
		"bare non-voter": {nodes: "vvn", arrange: bare, steps: "AddVoter n1:7", done: true},
		"bare sole node": {nodes: "v", arrange: bare, done: true},
		"bare and busy":  {nodes: "vv", arrange: func(c *fakeCluster) { bare(c); busy(c) }},
		"bare voter without a record": {nodes: "vvv", steps: "AddVoter n3:7",
			arrange: func(c *fakeCluster) { bare(c); c.apply(fsm.DropMember{ID: "n1"}) }},
		"fencing fails": {nodes: "vvv", steps: "AddVoter n1:7",
			arrange: func(c *fakeCluster) { bare(c); failing("AddVoter", io.EOF)(c) }},

		"two joiners": {nodes: "vjj", steps: promoted + ", AddVoter n3:7", log: "promoted to voter"},
		"lag at the limit": {nodes: "vj", steps: promoted, log: "promoted to voter",
			arrange: func(c *fakeCluster) { c.hellos["n2"].Applied -= maxPromotionLag }},
		"lag beyond the limit":            {nodes: "vj", arrange: func(c *fakeCluster) { c.hellos["n2"].Applied -= maxPromotionLag + 1 }},
		"empty joiner of a young cluster": {nodes: "vj", arrange: func(c *fakeCluster) { c.View().Index, c.hellos["n2"].Applied = 5, 0 }},
		"joiner down":                     {nodes: "vJ"},
		"joiner full":                     {nodes: "vj", arrange: func(c *fakeCluster) { c.hellos["n2"].Full = true }},
		"unverified":                      {nodes: "vj", arrange: func(c *fakeCluster) { c.hellos["n2"].Unverified = true }},
		"other incarnation":               {nodes: "vj", arrange: func(c *fakeCluster) { c.hellos["n2"].Incarnation++ }},
		"older release":                   {nodes: "vj", arrange: func(c *fakeCluster) { c.hellos["n2"].Supports-- }},
		"removal appended":                {nodes: "vj", arrange: func(c *fakeCluster) { c.servers = c.servers[:1] }},
		"promotion appended":              {nodes: "vj", arrange: func(c *fakeCluster) { c.servers[1].Voter = true }},
		"deposed":                         {nodes: "vj", arrange: func(c *fakeCluster) { c.deposed = true }},
		"busy":                            {nodes: "vj", arrange: busy},
		"no record":                       {nodes: "vj", arrange: func(c *fakeCluster) { c.apply(fsm.DropMember{ID: "n2"}) }, done: true},
		"promotion fails":                 {nodes: "vj", arrange: failing("AddVoter", io.EOF), steps: promoted, log: "not promoted"},
		"1 of 3 voters down":              {nodes: "vjvV", steps: promoted, log: "promoted to voter"},
		"2 of 5 voters down":              {nodes: "vjvvVV", problem: "voters n5, n6 don't answer"},
		"2 of 6 voters down":              {nodes: "vjvvvVV", steps: promoted, log: "promoted to voter"},
	} {
		run(t, name, func(t *testing.T) {
			c := newCluster(t, fsm.ProgramVersion, test.nodes).arrange(test.arrange)
			c.Problems.Set("promotion", "from an earlier round")
			equal(t, "work left", c.Maintain(t.Context(), c.View()), !test.done)
			c.wantSteps(test.steps)
			wantText(t, "log", c.log.String(), test.log)
			wantText(t, "problem", c.Problems.Texts()["promotion"], test.problem)
		})
	}
}

func TestVersionRisesToTheOldestPeersAtOnce(t *testing.T) {
	for version := uint32(1); version < fsm.OldestPeer; version++ {
		c := newCluster(t, version, "vvVj")
		equal(t, "work left", c.Maintain(t.Context(), c.View()), true)
		equal(t, "version", c.View().Version, fsm.OldestPeer)
		equal(t, "steps", len(c.steps), 1)
	}
}

func TestVersionRisesToWhatAllVotersAndReachableNodesSupport(t *testing.T) {
	const old, newest = fsm.OldestPeer, fsm.ProgramVersion
	recordedOld := func(c *fakeCluster) {
		c.apply(fsm.SetMember{Member: fsm.Member{ID: "n2", Incarnation: 7, Supports: old}})
	}
	for name, test := range map[string]struct {
		nodes   string
		arrange func(*fakeCluster)
		want    uint32
		log     string
	}{
		"all upgraded":           {"vvn", nil, newest, ""},
		"non-voter downgraded":   {"vn", func(c *fakeCluster) { c.hellos["n2"].Supports = old }, old, ""},
		"bootstrapping":          {"v", func(c *fakeCluster) { c.View().ExpectedVoters = 3 }, old, ""},
		"voter downgraded":       {"vv", func(c *fakeCluster) { c.hellos["n2"].Supports = old }, old, ""},
		"voter without a hello":  {"vvv", func(c *fakeCluster) { delete(c.hellos, "n2") }, old, ""},
		"voter does not follow":  {"vvv", func(c *fakeCluster) { c.lost["n2"] = true }, old, ""},
		"voter without a record": {"vv", func(c *fakeCluster) { c.apply(fsm.DropMember{ID: "n2"}) }, newest, ""},
		"voter recorded as old":  {"vv", recordedOld, old, ""},
		"old non-voter down":     {"vN", recordedOld, newest, ""},
		"proposal fails":         {"v", failing("RaiseVersion", io.EOF), old, "not raised"},
	} {
		run(t, name, func(t *testing.T) {
			c := newCluster(t, old, test.nodes).arrange(test.arrange)
			equal(t, "work left", c.Maintain(t.Context(), c.View()), true)
			equal(t, "version", c.View().Version, test.want)
			equal(t, "proposed", len(c.steps) > 0, test.want != old || test.log != "")
			wantText(t, "log", c.log.String(), test.log)
		})
	}
}
