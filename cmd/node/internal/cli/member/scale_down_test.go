package member

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"floe/cmd/node/internal/cli/clitest"
	"floe/cmd/node/internal/cli/command"
	"floe/scripts/floetest/virtual"
	"floe/transport/http/api"
)

// shrinkingCluster records removals. The member down does not respond, and the member full keeps an event.
type shrinkingCluster struct {
	members, down, full string
	removed             []string
}

func (c *shrinkingCluster) Status(context.Context) (status api.Status, err error) {
	if c.members == "" {
		return status, errors.New("no cluster")
	}
	for id := range strings.FieldsSeq(c.members) {
		member := api.Member{ID: id}
		if id == c.down {
			member.Role = "unreachable"
		}
		status.Members = append(status.Members, member)
	}
	return status, nil
}

func (c *shrinkingCluster) Remove(_ context.Context, id string, _ bool) (api.Done, error) {
	c.removed = append(c.removed, id)
	return api.Done{}, nil
}

func (c *shrinkingCluster) Handover(_ context.Context, id string) (api.Handover, error) {
	h := api.Handover{State: api.HandoverFinished}
	if id == c.full {
		h.Remaining = 1
	}
	return h, nil
}

func TestScaleDownRemovesOnlySurplusReplicasThatCanHandOver(t *testing.T) {
	const members = "a-0 a-1 a-2 a-edge b-7 7"
	for name, test := range map[string]struct {
		cluster         shrinkingCluster
		current, wanted int
		removed, err    string
	}{
		"fewer":                 {shrinkingCluster{members: members, down: "b-7"}, 3, 1, "a-2 a-1", "<nil>"},
		"the same, no cluster":  {shrinkingCluster{}, 3, 3, "", "<nil>"},
		"more, no cluster":      {shrinkingCluster{}, 1, 3, "", "<nil>"},
		"fewer, no cluster":     {shrinkingCluster{}, 3, 1, "", "no cluster"},
		"a surplus one is down": {shrinkingCluster{members: members, down: "a-1"}, 3, 1, "", "a-1 does not respond"},
		"events stay behind":    {shrinkingCluster{members: members, full: "a-2"}, 3, 1, "a-2", "has not handed over"},
		"scaled up by hand":     {shrinkingCluster{members: members}, 2, 1, "", "a-2 is a member"},
		"another name":          {shrinkingCluster{members: "b-0 b-1"}, 2, 1, "", "such as a-0"},
	} {
		s := &command.Session{Process: command.Process{Err: io.Discard}}
		var err error
		virtual.Test(t, func(t *testing.T) {
			_, err = scaleDown(t.Context(), s, &test.cluster, scaling{name: "a", current: test.current, wanted: test.wanted})
		})
		removed := strings.Join(test.cluster.removed, " ")
		if removed != test.removed || !strings.Contains(fmt.Sprint(err), test.err) {
			t.Errorf("%s: removed %q, error %v; want %q, %s", name, removed, err, test.removed, test.err)
		}
	}
}

func TestScaleDownReadsItsCredentialsOnlyIfItHasWork(t *testing.T) {
	dir := clitest.MakeCerts(t, "floe-0")
	_, address := clitest.StartNode(t, append(clitest.TLSFlags(dir, "floe-0"), "--id", "floe-0")...)
	for _, c := range []struct {
		dir, current, want string
		code               int
	}{
		{t.TempDir(), "1", "nothing was removed", 0},
		{t.TempDir(), "2", "--tls-ca", 1},
		{dir, "2", "can shrink to 1", 0},
	} {
		out, errs := clitest.Runner(t, address, t.TempDir())(c.code, "", "scale-down", "floe", "1", "--current-replicas", c.current,
			"--tls-ca", c.dir+"/ca.crt", "--tls-cert", c.dir+"/floe-0.crt", "--tls-key", c.dir+"/floe-0.key")
		if !strings.Contains(out+errs, c.want) {
			t.Errorf("got %s%s, want %q", out, errs, c.want)
		}
	}
}
