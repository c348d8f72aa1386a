package check

import (
	"strings"

	"floe/scripts/suite/history"
)

// Identity checks that topic ids and proxies are stable. No id is assigned twice, an id always refers to the same
// name, and every node always returns the same proxy for a topic. If churned is set, the membership changed and so may
// a proxy's endpoints; only the part before them is compared.
func Identity(ops []history.Op, churned bool) Verdict {
	c := identityChecker{Verdict: *newVerdict(StableIdentities),
		churned: churned,
		names:   map[uint64]string{}, creators: map[uint64]history.Op{}, proxies: map[string]history.Op{}}
	for _, o := range ops {
		if o.Outcome == history.OK && !o.Out.Refused {
			c.add(o)
		}
	}
	c.summarize(len(c.names)+c.proxyReads, "%d topic ids; %d proxy lookups of %d topics",
		len(c.names), c.proxyReads, len(c.proxies))
	return c.Verdict
}

type identityChecker struct {
	Verdict
	names      map[uint64]string
	creators   map[uint64]history.Op
	proxies    map[string]history.Op
	proxyReads int
	churned    bool
}

func (c *identityChecker) add(o history.Op) {
	switch o.Func {
	case "create":
		c.checkCreate(o)
		c.checkName(o.Out.ID, o.Key, o)
	case "exists":
		c.checkName(o.Out.ID, o.Key, o)
	case "topics", "final":
		for _, name := range sortedKeys(o.Out.Topics) {
			c.checkName(o.Out.Topics[name], name, o)
		}
	case "proxy":
		c.proxy(o)
	}
}

func (c *identityChecker) checkCreate(o history.Op) {
	if o.Out.ID == 0 {
		return // this client's protocol does not return the id
	}
	if before, used := c.creators[o.Out.ID]; used {
		c.addViolation("id %d was assigned by both %s and %s", o.Out.ID, describe(before), describe(o))
	}
	c.creators[o.Out.ID] = o
}

func (c *identityChecker) checkName(id uint64, name string, o history.Op) {
	if id == 0 {
		return
	}
	if before, known := c.names[id]; known && before != name {
		c.addViolation("id %d is %q in %s and was %q before", id, name, describe(o), before)
	}
	c.names[id] = name
}

func (c *identityChecker) proxy(o history.Op) {
	c.proxyReads++
	before, known := c.proxies[o.Key]
	if !known {
		c.proxies[o.Key] = o
		return
	}
	if c.stablePart(before.Out.Text) != c.stablePart(o.Out.Text) {
		c.addViolation("proxy of %s was %q in %s and is %q in %s",
			o.Key, before.Out.Text, describe(before), o.Out.Text, describe(o))
	}
}

// stablePart returns the part of a proxy that must not change.
func (c *identityChecker) stablePart(proxy string) string {
	if !c.churned {
		return proxy
	}
	object, _, _ := strings.Cut(proxy, ":")
	return object
}
