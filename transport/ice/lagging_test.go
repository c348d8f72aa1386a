package ice

import (
	"context"
	"strings"
	"sync"
	"testing"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/topics/access"
	"floe/transport/ice/proto"
	"floe/transport/standing"
)

func mayManage(patterns ...string) fsm.Op {
	return fsm.SetGrant{Grant: access.Grant{Who: access.Anonymous, Manage: patterns}}
}

func TestChangeIsDecidedAgainIfAGrantNarrowsBeforeItCommits(t *testing.T) {
	for remaining, created := range map[string]bool{"new": true, "other": false} {
		memnet.Test(t, func(t *testing.T) {
			g := newGroup(t, "IceStorm")
			var once sync.Once
			g.Intercept(func(fsm.Op) error {
				once.Do(func() { g.must(t, mayManage(remaining)) })
				return nil
			})
			r := startService(t, g, nil).dial(t).call(manager, "create", 0, str("new"))
			denied := strings.Contains(r.Text, `lacks manage on "new"`)
			if exists := g.View().Graph.ID("new") != 0; exists != created || denied == created || (r.Err() == nil) != created {
				t.Errorf("with manage on %s: %v; the topic exists: %v", remaining, r.Err(), exists)
			}
		})
	}
}

// catchingUp is the standing of a node that catches up by reading its group.
type catchingUp struct {
	standing.Fixed
	group *fakeGroup
}

func (c catchingUp) CatchUp(ctx context.Context) error {
	_, err := c.group.Read(ctx)
	return err
}

func TestNewGrantWorksAtOnceOnALaggingNode(t *testing.T) {
	for _, before := range []fsm.Op{mayManage(), mayManage("other")} {
		memnet.Test(t, func(t *testing.T) {
			g := newGroup(t, "IceStorm", before)
			g.ahead = []fsm.Op{mayManage("new")}
			c := startService(t, g, func(c *Config) { c.Standing = catchingUp{group: g} }).dial(t)
			if r := c.call(manager, "create", 0, str("new")); r.Status != proto.StatusOK {
				t.Errorf("after %v: %v", before, r.Err())
			}
		})
	}
}
