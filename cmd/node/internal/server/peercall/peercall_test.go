package peercall

import (
	"context"
	"maps"
	"testing"
	"time"

	"floe/cluster"
	"floe/fsm"
	"floe/scripts/floetest/virtual"
)

// peers is node "self" of a cluster in which "hung" and "down" never respond.
type peers struct{ handler cluster.Handler }

func (*peers) ID() string                           { return "self" }
func (*peers) View() *fsm.View                      { return &fsm.View{} }
func (*peers) Alive(node string) bool               { return node != "down" }
func (p *peers) Handle(_ string, h cluster.Handler) { p.handler = h }

func (p *peers) Call(ctx context.Context, node, _ string, body []byte) ([]byte, error) {
	switch node {
	case "hung", "down":
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return p.handler(ctx, "self", body)
}

func TestGatherSeparatesRepliesFromSilentNodes(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		p := &peers{}
		m := Method[int, int]{Timeout: time.Second, Local: func(_ context.Context, n int) int { return -n }}
		m.Serve(p, func(_ context.Context, n int) int { return 2 * n })
		replies, failed := m.Gather(t.Context(), p, []string{"self", "new", "hung"}, 4)
		if !maps.Equal(replies, map[string]int{"self": -4, "new": 8}) || len(failed) != 1 || Reason(failed["hung"]) != "it did not respond in time" {
			t.Fatal(replies, failed)
		}
		if _, err := p.handler(t.Context(), "new", []byte("{")); err == nil {
			t.Error("a malformed request was served")
		}
	})
}

func TestCallEndsAtTheShortestLimit(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			node                          string
			timeout, down, deadline, want time.Duration
		}{{"hung", 8, 1, 30, 8}, {"down", 8, 1, 30, 1}, {"down", 8, 0, 30, 8}, {"hung", 8, 1, 6, 4}, {"hung", 0, 0, 6, 6}} {
			ctx, cancel := context.WithTimeout(t.Context(), c.deadline)
			begin := time.Now()
			_, err := Method[None, None]{Timeout: c.timeout, DownTimeout: c.down}.Call(ctx, &peers{}, c.node, None{})
			if took := time.Since(begin); err == nil || took != c.want {
				t.Errorf("%+v: %v after %v", c, err, took)
			}
			cancel()
		}
	})
}

// Released nodes send and expect these bodies.
func TestBytesAndEmptyBodiesAreNotJSON(t *testing.T) {
	p := &peers{}
	echo := Method[[]byte, string]{}
	echo.Serve(p, func(_ context.Context, b []byte) string { return string(b) })
	if got, err := echo.Call(t.Context(), p, "new", []byte("proxy")); got != "proxy" || err != nil {
		t.Errorf("bytes arrived as %q: %v", got, err)
	}
	if got, err := (Method[None, string]{}).Call(t.Context(), p, "new", None{}); got != "" || err != nil {
		t.Errorf("no request arrived as %q: %v", got, err)
	}
	Method[None, int]{}.Serve(p, func(context.Context, None) int { return 1 })
	if got, err := p.handler(t.Context(), "old", nil); string(got) != "1" || err != nil {
		t.Errorf("an empty request got %q: %v", got, err)
	}
}

type sendError bool

func (sendError) Error() string   { return "failed" }
func (e sendError) NotSent() bool { return bool(e) }

func TestErrorsOfAHandlerKeepTheirMeaning(t *testing.T) {
	for cause, want := range map[error]bool{sendError(true): true, sendError(false): false, &cluster.Refused{}: false} {
		p, m := &peers{}, Method[None, None]{}
		m.Handle(p, func(context.Context, string, None) (None, error) { return None{}, cause })
		if _, err := m.Call(t.Context(), p, "new", None{}); NotSent(err) != want || Reason(err) != "it does not respond: "+cause.Error() {
			t.Errorf("%#v became %#v", cause, err)
		}
	}
}
