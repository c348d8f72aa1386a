package server

import (
	"fmt"
	"strings"
	"testing"

	"floe/scripts/floetest/memnet"
	"floe/transport/ice/proto"
)

func TestDispatchReturnsExpectedStatus(t *testing.T) {
	h := start(t, Config{}, Transport{})
	facet := proto.AppendRequest(nil, &proto.Request{ID: 1, Identity: proto.Identity{Name: "typed"}, Facet: "f", Operation: []byte("echo")})
	for _, c := range []struct {
		name    string
		request []byte
		status  proto.Status
	}{
		{"result", call(1, "typed", "echo", 2, str("x")), proto.StatusOK},
		{"idempotent as nonmutating", call(1, "typed", "echo", 1, str("x")), proto.StatusOK},
		{"idempotent as normal", call(1, "typed", "echo", 0, str("x")), proto.StatusUnknownLocalException},
		{"normal as idempotent", call(1, "typed", "wait", 2, nil), proto.StatusUnknownLocalException},
		{"ping of any mode", call(1, "typed", "ice_ping", 9, nil), proto.StatusOK},
		{"truncated parameters", call(1, "typed", "echo", 2, func(b []byte) []byte { return append(b, 5, 'x') }), proto.StatusUnknownLocalException},
		{"too many parameters", call(1, "typed", "ice_ids", 2, func(b []byte) []byte { return append(b, 0x1f) }), proto.StatusUnknownLocalException},
		{"no object", call(1, "nobody", "echo", 2, nil), proto.StatusObjectNotExist},
		{"no operation", call(1, "typed", "frob", 0, nil), proto.StatusOperationNotExist},
		{"no facet", facet, proto.StatusFacetNotExist},
		{"sink", call(1, "sink", "anything", 0, nil), proto.StatusOK},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := h.dial(t)
			p.send(c.request)
			if r := p.wantReply(1); r.Status != c.status {
				t.Errorf("got %v %q, want %v", r.Status, r.Text, c.status)
			}
		})
	}
}

// A request with id 0 gets no reply, whether it succeeds or fails.
func TestOnewayRequestGetsNoReply(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		h := start(t, Config{}, Transport{})
		close(h.objects.gate)
		p := h.dial(t)
		for _, b := range [][]byte{
			call(0, "typed", "echo", 2, str("x")), call(0, "typed", "echo", 0, nil), call(0, "nobody", "x", 0, nil),
			call(0, "typed", "frob", 0, nil), call(0, "typed", "wait", 0, nil), call(0, "sink", "x", 0, nil),
			call(0, "typed", "wait", 2, nil),
		} {
			p.send(b)
		}
		<-h.objects.begun
		p.ping(7)
	})
}

// A slow request does not delay the replies to later ones.
func TestSlowRequestDoesNotDelayLaterReplies(t *testing.T) {
	h := start(t, Config{}, Transport{})
	p := h.dial(t)
	p.send(append(call(1, "typed", "wait", 0, nil), call(2, "typed", "ice_ping", 1, nil)...))
	p.wantReply(2)
	close(h.objects.gate)
	p.wantReply(1)
}

func TestPanicClosesOnlyItsConnection(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		h := start(t, Config{}, Transport{})
		good, p := h.dial(t), h.dial(t)
		p.send(call(1, "typed", "panic", 0, nil))
		p.wantClosed()
		good.ping(1)
		if !strings.Contains(h.log.String(), "on purpose") {
			t.Error("the panic was not logged")
		}
	})
}

func TestPipelinedMissesShareOneRefresh(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		h := start(t, Config{}, Transport{})
		p := h.dial(t)
		var b []byte
		for i := range 20 {
			b = append(b, call(int32(i+1), "nobody", "x", 0, nil)...)
		}
		p.send(b)
		for i := range 20 {
			p.wantReply(int32(i + 1))
		}
		if n := h.objects.refreshes.Load(); n > 3 {
			t.Errorf("refreshes for one write = %d, want at most 3", n)
		}
	})
}

// Each new read needs its own Refresh, because objects may have been created in between.
func TestSequentialMissesEachRefresh(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		h := start(t, Config{}, Transport{})
		p := h.dial(t)
		for i := range 3 {
			p.send(call(int32(i+1), "nobody", "x", 0, nil))
			p.wantReply(int32(i + 1))
		}
		if n := h.objects.refreshes.Load(); n != 3 {
			t.Errorf("refreshes for sequential requests = %d, want 3", n)
		}
	})
}

type fakeLasting struct {
	Servant
	dead bool
}

func (m *fakeLasting) Alive() bool { return !m.dead }

func TestServantCacheIsLimitedAndSkipsDeadServants(t *testing.T) {
	var k servantCache
	a, b := &fakeLasting{}, &fakeLasting{}
	idA, idB := proto.Identity{Name: "a"}, proto.Identity{Name: "b"}
	k.add(idA, a)
	k.add(idB, b)
	if k.find(idA) != Servant(a) || k.find(idB) != Servant(b) || k.find(idB) != Servant(b) {
		t.Error("find missed a cached servant")
	}
	b.dead = true
	if k.find(idB) != nil || k.find(idA) != Servant(a) {
		t.Error("find returned a dead servant, or missed a live one")
	}
	for i := range 1000 {
		k.add(proto.Identity{Name: fmt.Sprint(i)}, a)
	}
	if len(k.all) > maxCachedServants {
		t.Errorf("cache size = %d, want at most %d", len(k.all), maxCachedServants)
	}
}
