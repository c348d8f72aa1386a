package setaside

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/virtual"
	"floe/topics"
	"floe/transport/http/api"
)

type handler = func(ctx context.Context, from string, body []byte) ([]byte, error)

// peers has the handlers of n2, by method, and stands in for the node "silent".
type peers map[string]handler

func (p peers) Handle(method string, serve handler) { p[method] = serve }

func (p peers) Call(ctx context.Context, node, method string, body []byte) ([]byte, error) {
	if node == "n2" {
		return p[method](ctx, "n1", body)
	}
	<-ctx.Done()
	return nil, ctx.Err()
}

func wireError(err error) *api.Error {
	var known *api.Error
	if errors.As(err, &known) {
		return known
	}
	return &api.Error{Message: err.Error()}
}

// newCluster returns the cluster as n1 sees it, and n2, whose file has the content.
func newCluster(t *testing.T, content string) (*Cluster, *fixture) {
	n1, n2 := newFixture(t, line("a", "local")), newFixture(t, content)
	n1.ID = "n1"
	n1.View = func() *fsm.View {
		return &fsm.View{Graph: topics.New("IceStorm"), Members: []fsm.Member{{ID: "n1"}, {ID: "n2"}, {ID: "silent"}}}
	}
	n2.ID = "n2"
	n2.listed.Node = "n2"
	remote := Cluster{Local: n2.Node, Peers: peers{}, WireError: wireError}
	remote.Serve()
	return &Cluster{Local: n1.Node, Peers: remote.Peers, WireError: wireError}, n2
}

func wantError(t *testing.T, err error, kind api.Kind, line int) {
	t.Helper()
	var got *api.Error
	if !errors.As(err, &got) || got.Kind != kind || got.Line != line || got.Message == "" {
		t.Errorf("got %#v, want %v at line %d with a message", err, kind, line)
	}
}

func TestListNamesTheMissingNodesBeforeItsDeadline(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c, n2 := newCluster(t, line("a", "1")+line("a", "2"))
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		start := time.Now()
		list := c.List(ctx)
		if time.Since(start) >= time.Second {
			t.Error("the silent node used up the caller's time")
		}
		if f := list.Files; len(f) != 2 || f[0].Node != "n1" || f[1].Node != "n2" || f[1].Path != n2.path || f[1].Events != 2 {
			t.Errorf("files = %+v", f)
		}
		want := []api.MissingNode{{Node: "silent", Reason: "it does not respond"}}
		if !slices.Equal(list.Missing, want) {
			t.Errorf("missing = %v, want %v", list.Missing, want)
		}
	})
}

func TestAnotherNodeKeepsToTheTopicOfTheRequest(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c, n2 := newCluster(t, line("a", "1")+line("b", "2"))
		if got, err := c.Read(t.Context(), n2.listed); string(got.Data) != line("a", "1") || err != nil {
			t.Errorf("read %q, %v", got.Data, err)
		}
		_, err := c.Replay(t.Context(), n2.listed)
		wantError(t, err, api.Changed, 2)
		_, err = c.Discard(t.Context(), n2.listed)
		wantError(t, err, api.Changed, 0)
		n2.want("1", line("b", "2"))

		n2.listed.Topic = new("b")
		removed, err := c.Discard(t.Context(), n2.listed)
		if removed.Events != 1 || err != nil {
			t.Errorf("discarded %+v, %v", removed, err)
		}
		n2.want("1", "")
		_, err = c.Read(t.Context(), n2.listed)
		wantError(t, err, api.Changed, 0)
	})
}

func TestRequestForASilentOrUnknownNodeFails(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c, _ := newCluster(t, line("a", "1"))
		_, err := c.Read(t.Context(), Selection{Node: "silent"})
		wantError(t, err, api.Timeout, 0)
		_, err = c.Replay(t.Context(), Selection{Node: "silent"})
		wantError(t, err, api.UnknownOutcome, 0)
		_, err = c.Discard(t.Context(), Selection{Node: "silent"})
		wantError(t, err, api.UnknownOutcome, 0)
		_, err = c.Discard(t.Context(), Selection{Node: "n9"})
		wantError(t, err, api.NoSuchNode, 0)
	})
}
