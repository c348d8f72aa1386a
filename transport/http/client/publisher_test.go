package client_test

import (
	"encoding/json"
	"net/http"
	"sync"
	"testing"
	"time"

	"floe/scripts/floetest/memnet"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

// eventNode takes events until it has room for no more, and then refuses them.
type eventNode struct {
	room     int
	refusal  api.Error
	draining bool
	want     string // the events that it should take

	mu  sync.Mutex
	got string
}

func (n *eventNode) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.draining {
		w.Header().Set("Floe-Draining", "true")
	}
	var events [][]byte
	for lines := json.NewDecoder(r.Body); lines.More(); {
		var line struct {
			Data     []byte
			Payloads [][]byte
		}
		lines.Decode(&line)
		events = append(events, line.Payloads...)
		if line.Data != nil {
			events = append(events, line.Data)
		}
	}
	for i, event := range events {
		if len(n.got) == n.room {
			refusal := n.refusal
			refusal.Line = i + 1
			respond(http.StatusInsufficientStorage, api.ErrorBody{Error: &refusal})(w, r)
			return
		}
		n.got += string(event)
	}
	respond(http.StatusOK, api.Done{})(w, r)
}

// waysToPublish each publish the events a to d, and return how many were accepted.
var waysToPublish = map[string]func(*testing.T, *client.Client) (int, error){
	"Publish": func(t *testing.T, c *client.Client) (int, error) {
		for i, data := range []byte("abcd") {
			if err := c.Publish(t.Context(), api.Publish{Topic: "A", Data: []byte{data}}); err != nil {
				return i, err
			}
		}
		return 4, nil
	},
	"Publisher": func(t *testing.T, c *client.Client) (int, error) {
		p, err := c.NewPublisher(t.Context(), api.Publish{Topic: "A"})
		mustSucceed(t, err)
		return p.Publish(t.Context(), [][]byte{{'a'}, {'b'}, {'c'}, {'d'}})
	},
	"EventPublisher": func(t *testing.T, c *client.Client) (int, error) {
		p, err := c.NewEventPublisher(t.Context())
		mustSucceed(t, err)
		var events []api.Publish
		for _, data := range []byte("abcd") {
			events = append(events, api.Publish{Topic: "A", Data: []byte{data}})
		}
		return p.Publish(t.Context(), events)
	},
}

func TestRefusedEventsGoToAnotherNodeOnce(t *testing.T) {
	fullDisk, fullShare, left := api.Error{Kind: api.NoSpace, Elsewhere: true}, api.Error{Kind: api.NoSpace}, api.Error{Kind: api.NoQuorum}
	for way, publish := range waysToPublish {
		for name, c := range map[string]struct {
			nodes []*eventNode
			fails api.Kind
			takes time.Duration // at most
		}{
			"each node takes a part": {nodes: []*eventNode{{room: 1, refusal: fullDisk, want: "a"}, {room: 2, refusal: left, want: "bc"}, {room: 9, want: "d"}}},
			"all disks fill up":      {nodes: []*eventNode{{room: 1, refusal: fullDisk, want: "a"}, {room: 2, refusal: fullDisk, want: "bc"}}, fails: api.NoSpace},
			"all members are full":   {nodes: []*eventNode{{refusal: left}, {refusal: fullDisk}}, fails: api.NoSpace},
			"a full share":           {nodes: []*eventNode{{room: 2, refusal: fullShare, want: "ab"}, {room: 9}}, fails: api.NoSpace},
			"only a former member":   {nodes: []*eventNode{{refusal: left}}, fails: api.NoQuorum, takes: client.DefaultTimeout},
			"a draining node":        {nodes: []*eventNode{{room: 9, draining: true}, {room: 9, want: "abcd"}}},
			"only a draining node":   {nodes: []*eventNode{{room: 9, draining: true, want: "abcd"}, {refusal: fullDisk}}},
		} {
			memnet.Run(t, way+" "+name, func(t *testing.T) {
				var addresses []string
				for _, n := range c.nodes {
					addresses = append(addresses, memnet.ServeHTTP(t, n).Listener.Addr().String())
				}
				start := time.Now()
				accepted, err := publish(t, newClient(t, 0, addresses...))
				if c.fails == "" {
					mustSucceed(t, err)
				} else if !hasKind(err, c.fails) {
					t.Errorf("got %#v, want %s", err, c.fails)
				}
				taken := 0
				for i, n := range c.nodes {
					taken += len(n.got)
					if n.got != n.want {
						t.Errorf("node %d took %q, want %q", i, n.got, n.want)
					}
				}
				if took := time.Since(start); accepted != taken || took > c.takes {
					t.Errorf("%d events are reported after %v, and %d were taken", accepted, took, taken)
				}
			})
		}
	}
}

func TestCallAfterAnUnknownOutcomeGoesToTheNextNode(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		last := &eventNode{room: 9}
		var addresses []string
		for _, n := range []*eventNode{{refusal: api.Error{Kind: api.NoQuorum}}, {refusal: api.Error{Kind: api.UnknownOutcome}}, last} {
			addresses = append(addresses, memnet.ServeHTTP(t, n).Listener.Addr().String())
		}
		p, err := newClient(t, 0, addresses...).NewPublisher(t.Context(), api.Publish{Topic: "A"})
		mustSucceed(t, err)
		if n, err := p.Publish(t.Context(), [][]byte{{'a'}, {'b'}}); n != 2 || !hasKind(err, api.UnknownOutcome) {
			t.Errorf("got %d, %v", n, err)
		}
		if _, err := p.Publish(t.Context(), [][]byte{{'c'}}); err != nil || last.got != "c" {
			t.Errorf("got %v, and the last node took %q", err, last.got)
		}
	})
}

func TestEventIsNotRepeatedIfItsNodeBeginsToDrain(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		first, second := &eventNode{room: 9, draining: true}, &eventNode{room: 9}
		c := newClient(t, 0, serve(t, first.ServeHTTP), serve(t, second.ServeHTTP)) // the health checks show no drain
		if err := c.Publish(t.Context(), api.Publish{Topic: "A", Data: []byte("a")}); err != nil || first.got != "a" || second.got != "" {
			t.Errorf("got %v, and the nodes took %q and %q", err, first.got, second.got)
		}
	})
}

func TestEventsAtADrainingNodeSeldomWaitForASilentOne(t *testing.T) {
	for way, publish := range waysToPublish {
		for other, c := range map[string]struct{ waits, stays time.Duration }{
			"silent":   {waits: client.DefaultTimeout / 2, stays: 30 * time.Second},
			"refusing": {},
		} {
			memnet.Run(t, way+" "+other, func(t *testing.T) {
				const second = "127.0.0.2:7480"
				heal := func() {}
				if other == "silent" {
					heal = memnet.Of(t).Blackhole(second)
				}
				first := memnet.ServeHTTP(t, &eventNode{room: 999, draining: true}).Listener.Addr().String()
				caller := newClient(t, 0, first, second)

				began := time.Now()
				for range 10 {
					_, err := publish(t, caller)
					mustSucceed(t, err)
				}
				if took := time.Since(began); took != c.waits {
					t.Errorf("took %v, want %v", took, c.waits)
				}

				heal()
				back := &eventNode{room: 9}
				server := &http.Server{Handler: back}
				go server.Serve(memnet.ListenAt(t, second))
				defer server.Close()
				time.Sleep(c.stays)
				if _, err := publish(t, caller); err != nil || back.got != "abcd" {
					t.Errorf("the node that is back got %q: %v", back.got, err)
				}
			})
		}
	}
}

func TestOtherCallsStayAtADrainingNode(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		draining := memnet.ServeHTTP(t, &eventNode{draining: true}).Listener.Addr().String()
		_, err := newClient(t, 0, draining, serve(t, failure(api.Internal, "the wrong node"))).Drain(t.Context(), true)
		mustSucceed(t, err)
	})
}

func TestPublisherThatMayNotPublishIsNotCreated(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newClient(t, 0, serve(t, failure(api.Forbidden, "denied")))
		_, err := c.NewPublisher(t.Context(), api.Publish{Topic: "A"})
		wantKind(t, err, api.Forbidden, "denied")
		_, err = c.NewEventPublisher(t.Context())
		wantKind(t, err, api.Forbidden, "denied")
	})
}
