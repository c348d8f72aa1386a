package client_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/wake"
	"floe/scripts/floetest/memnet"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

// lateLine is how long healthyNode waits before the second line of a stream. It exceeds all timeouts of the client.
const lateLine = time.Minute

// healthyNode accepts every call, and sends two lines on each kind of stream.
func healthyNode(w http.ResponseWriter, r *http.Request) {
	first, second := "", `{"missed":7}`+"\n"
	switch r.URL.Path {
	case "/v1/events":
		first = `{"subscribed":true}` + "\n"
	case "/v1/trace/topic/next":
		first = `{"tracing":"n1"}` + "\n"
	case "/v1/watch":
		first = "event: progress\nid: 1\ndata: {}\n\n"
		second = "event: progress\nid: 7\ndata: {}\n\n"
	}
	if first == "" || r.Method != http.MethodGet {
		io.WriteString(w, "{}")
		return
	}
	io.WriteString(w, first)
	w.(http.Flusher).Flush()
	select {
	case <-time.After(lateLine):
		io.WriteString(w, second)
	case <-r.Context().Done():
	}
}

func mustSucceed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestStreamsMayBeReadLate(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newClient(t, 3*time.Second, serve(t, healthyNode))
		stream, err := c.Subscribe(t.Context(), []string{"A"})
		mustSucceed(t, err)
		defer stream.Close()
		trace, err := c.TraceEvents(t.Context(), "A", 1, time.Hour)
		mustSucceed(t, err)
		defer trace.Close()
		watch := c.Watch(t.Context(), nil)
		defer watch.Close()
		_, err = watch.Next()
		mustSucceed(t, err)

		time.Sleep(lateLine)
		if got, err := stream.Next(); err != nil || got.Missed != 7 {
			t.Errorf("stream: got %+v, %v", got, err)
		}
		if got, err := trace.Next(); err != nil || got.Missed != 7 {
			t.Errorf("trace: got %+v, %v", got, err)
		}
		if got, err := watch.Next(); err != nil || got.Index != 7 {
			t.Errorf("watch: got %+v, %v", got, err)
		}

		if got, err := stream.Next(); err != nil || got.Gap == "" {
			t.Fatalf("after the end of the response: got %+v, %v, want a gap", got, err)
		}
		time.Sleep(lateLine)
		if got, err := stream.Next(); err != nil || got.Missed != 7 {
			t.Errorf("resumed stream: got %+v, %v", got, err)
		}
	})
}

// operations has one of each way in which the client chooses a node.
var operations = map[string]func(*testing.T, *client.Client){
	"read": func(t *testing.T, c *client.Client) {
		_, err := c.Top(t.Context())
		mustSucceed(t, err)
	},
	"change": func(t *testing.T, c *client.Client) {
		mustSucceed(t, c.Publish(t.Context(), api.Publish{Topic: "A"}))
	},
	"plan": func(t *testing.T, c *client.Client) {
		_, err := c.Plan(func(c *client.Client) error {
			_, err := c.RemoveToken(t.Context(), "old")
			return err
		})
		mustSucceed(t, err)
	},
	"publisher": func(t *testing.T, c *client.Client) {
		p, err := c.NewPublisher(t.Context(), api.Publish{Topic: "A"})
		mustSucceed(t, err)
		_, err = p.Publish(t.Context(), [][]byte{{1}})
		mustSucceed(t, err)
	},
	"stream": func(t *testing.T, c *client.Client) {
		stream, err := c.Subscribe(t.Context(), []string{"A"})
		mustSucceed(t, err)
		stream.Close()
	},
	"trace": func(t *testing.T, c *client.Client) {
		trace, err := c.TraceEvents(t.Context(), "A", 1, time.Hour)
		mustSucceed(t, err)
		trace.Close()
	},
	"watch": func(t *testing.T, c *client.Client) {
		watch := c.Watch(t.Context(), nil)
		defer watch.Close()
		_, err := watch.Next()
		mustSucceed(t, err)
	},
}

func TestSilentNodeCostsOneWait(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		for firstName, first := range operations {
			c := newClient(t, 3*time.Second, silent(t), serve(t, healthyNode), refused(t))
			first(t, c)
			for name, later := range operations {
				start := time.Now()
				later(t, c)
				if took := time.Since(start); took > 0 {
					t.Errorf("a %s after a %s waited %v", name, firstName, took)
				}
			}
		}
	})
}

func TestSkippedNodeIsStillTriedLast(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var frozen atomic.Value
		node := func(name string) string {
			return serve(t, func(w http.ResponseWriter, r *http.Request) {
				if frozen.Load() == name {
					<-r.Context().Done()
				}
				respond(200, []api.Topic{{Name: name}})(w, r)
			})
		}
		c := newClient(t, 3*time.Second, node("n1"), node("n2"))
		for _, step := range []struct{ frozen, want string }{{"", "n1"}, {"n1", "n2"}, {"", "n2"}, {"n2", "n1"}} {
			frozen.Store(step.frozen)
			if got, err := c.Topics(t.Context()); err != nil || got[0].Name != step.want {
				t.Errorf("%+v: got %v, %v", step, got, err)
			}
		}
	})
}

func TestFirstNodeKeepsItsPlaceAfterRefusalOrCancellation(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		first, closed := serve(t, respond(200, []api.Topic{{Name: "n1"}})), refused(t)
		c := newClient(t, 3*time.Second, first, serve(t, respond(200, []api.Topic{{Name: "n2"}})))
		var started atomic.Bool
		c.SetDial(func(ctx context.Context, network, address string) (net.Conn, error) {
			if address == first && !started.Load() {
				address = closed
			}
			return memnet.For(t).DialContext(ctx, network, address)
		})
		_, err := c.Topics(t.Context())
		mustSucceed(t, err)
		started.Store(true)
		if got, err := c.Topics(t.Context()); err != nil || got[0].Name != "n1" {
			t.Errorf("after its start: got %v, %v, want the response of n1", got, err)
		}
		canceled, cancel := context.WithCancel(t.Context())
		cancel()
		_, err = c.Topics(canceled)
		wantKind(t, err, api.Cancelled, "canceled")
		if got, err := c.Topics(t.Context()); err != nil || got[0].Name != "n1" {
			t.Errorf("got %v, %v, want the response of n1", got, err)
		}
	})
}

func TestStreamResumesAtTheNodeAfterTheOneThatServedIt(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		endsAtOnce := serve(t, func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, `{"subscribed":true}`+"\n") })
		healthy := serve(t, healthyNode)
		stream, err := newClient(t, 3*time.Second, silent(t), endsAtOnce, healthy).Subscribe(t.Context(), []string{"A"})
		mustSucceed(t, err)
		defer stream.Close()
		if got, err := stream.Next(); err != nil || !strings.HasSuffix(got.Gap, healthy) {
			t.Errorf("got %+v, %v, want it to resume on %s", got, err, healthy)
		}
	})
}

func TestUnansweredChangeMovesOnlyLaterChanges(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		hangs := serve(t, func(_ http.ResponseWriter, r *http.Request) {
			io.Copy(io.Discard, r.Body)
			<-r.Context().Done()
		})
		var received atomic.Int32
		c := newClient(t, 3*time.Second, hangs, serve(t, func(w http.ResponseWriter, r *http.Request) {
			received.Add(1)
			healthyNode(w, r)
		}))
		wantKind(t, c.Publish(t.Context(), api.Publish{Topic: "A"}), api.UnknownOutcome, hangs)
		mustSucceed(t, c.Publish(t.Context(), api.Publish{Topic: "A"}))
		if got := received.Load(); got != 1 {
			t.Errorf("the second node got %d events, want 1", got)
		}
	})
}

func TestNextReturnsTheErrorOfItsContext(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		c := newClient(t, 3*time.Second, serve(t, healthyNode))
		stream, err := c.Subscribe(ctx, []string{"A"})
		mustSucceed(t, err)
		defer stream.Close()
		watch := c.Watch(ctx, nil)
		defer watch.Close()
		_, err = watch.Next()
		mustSucceed(t, err)
		if _, err := stream.Next(); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("stream: got %v, want the context's error", err)
		}
		if _, err := watch.Next(); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("watch: got %v, want the context's error", err)
		}
	})
}

func TestConcurrentCallsReuseTheirConnections(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const callers = 16
		c := newClient(t, 3*time.Second, serve(t, func(w http.ResponseWriter, r *http.Request) {
			time.Sleep(time.Millisecond) // so that the calls overlap
			healthyNode(w, r)
		}))
		var dials atomic.Int32
		c.SetDial(func(ctx context.Context, network, address string) (net.Conn, error) {
			dials.Add(1)
			return memnet.For(t).DialContext(ctx, network, address)
		})
		for range 10 {
			var round sync.WaitGroup
			for range callers {
				round.Go(func() {
					if _, err := c.Top(t.Context()); err != nil {
						t.Error(err)
					}
				})
			}
			round.Wait()
		}
		if got := dials.Load(); got != callers {
			t.Errorf("opened %d connections, want %d", got, callers)
		}
	})
}

// A node confirms a subscription only after it has waited for a silent peer, which takes longer than its share.
func TestStreamOpensOnASlowNodeOrAfterOneThatIsLoading(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		slow := serve(t, func(w http.ResponseWriter, r *http.Request) {
			time.Sleep(2 * time.Second)
			healthyNode(w, r)
		})
		loading := serve(t, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }) // but passes a health check
		for _, addresses := range [][]string{{slow, silent(t), slow}, {loading, slow, slow}} {
			for _, operation := range []string{"stream", "trace"} {
				operations[operation](t, newClient(t, client.DefaultTimeout, addresses...))
			}
		}
	})
}

// The healthy nodes respond once they have elected a leader, which takes longer than their shares together.
func TestReadWaitsForAnElectionWhereverTheLostLeaderIsListed(t *testing.T) {
	const election = 4 * time.Second
	for name, lost := range map[string]func(*testing.T) string{"frozen": silent, "killed": refused} {
		for place := range 3 {
			memnet.Run(t, fmt.Sprint(name, " at ", place), func(t *testing.T) {
				began := time.Now()
				follower := func(w http.ResponseWriter, r *http.Request) {
					if wake.After(r.Context(), election-time.Since(began)) {
						healthyNode(w, r)
					}
				}
				addresses := slices.Insert([]string{serve(t, follower), serve(t, follower)}, place, lost(t))
				operations["read"](t, newClient(t, client.DefaultTimeout, addresses...))
				if took := time.Since(began); took != election {
					t.Errorf("the read took %v, want %v", took, election)
				}
			})
		}
	}
}

func TestNodesShareTheDeadlineOfAShorterContext(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		began := time.Now()
		_, err := newClient(t, time.Minute, silent(t), serve(t, healthyNode)).Top(ctx)
		if took := time.Since(began); err != nil || took != time.Second/2 {
			t.Errorf("got %v after %v, want a response after half a second", err, took)
		}
		_, err = newClient(t, time.Minute, silent(t), silent(t)).Top(ctx)
		wantKind(t, err, api.Unreachable, "no answer in time")
	})
}

func TestStreamOpensOnTheNextNodeIfOneEndsBeforeItConfirms(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		empty := serve(t, func(http.ResponseWriter, *http.Request) {})
		stream, err := newClient(t, 0, empty).Subscribe(t.Context(), []string{"A"})
		if stream != nil {
			t.Error("a stream was opened without a confirmation")
		}
		wantKind(t, err, api.Unreachable, "ended")
		operations["stream"](t, newClient(t, 0, empty, serve(t, healthyNode)))
	})
}

func TestProxyErrorCountsAsABrokenConnection(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		healthy := serve(t, healthyNode)
		for _, status := range []int{502, 503, 504} {
			proxy := serve(t, func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "<html>", status) })
			c := newClient(t, client.DefaultTimeout, proxy, healthy)
			operations["read"](t, c)
			_, err := c.Create(t.Context(), "A")
			wantKind(t, err, api.UnknownOutcome, "a proxy answered "+strconv.Itoa(status))
		}
	})
}

func TestSubscriptionLeavesNoStreamOpenAtAnotherNodeOrAfterClose(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var open atomic.Int32
		node := func(confirmsAfter time.Duration) string {
			return serve(t, func(w http.ResponseWriter, r *http.Request) {
				open.Add(1)
				defer open.Add(-1)
				if wake.After(r.Context(), confirmsAfter) {
					respond(200, api.Event{Subscribed: true})(w, r)
					w.(http.Flusher).Flush()
					<-r.Context().Done()
				}
			})
		}
		c, began := newClient(t, 4*time.Second, node(3*time.Second), node(0)), time.Now()
		stream, err := c.Subscribe(t.Context(), []string{"a"})
		if err != nil || time.Since(began) != 2*time.Second {
			t.Fatalf("got %v after %v", err, time.Since(began))
		}
		time.Sleep(2 * time.Second)
		if got := open.Load(); got != 1 {
			t.Errorf("%d streams are open, want 1", got)
		}
		stream.Close()
		time.Sleep(time.Second)
		if got := open.Load(); got != 0 {
			t.Errorf("%d streams are open after Close", got)
		}
	})
}

func TestLongTimeoutDoesNotDelayFailover(t *testing.T) {
	for name, operation := range operations {
		memnet.Run(t, name, func(t *testing.T) {
			began := time.Now()
			operation(t, newClient(t, time.Minute, silent(t), serve(t, healthyNode), refused(t)))
			if took, want := time.Since(began), client.DefaultTimeout/3; took != want {
				t.Errorf("took %v, want %v", took, want)
			}
		})
	}
}

// Behind a load balancer, one request to a frozen node takes the entire timeout.
func TestPublishersRetryTimeStartsAtItsFirstFailure(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var toFrozenNode atomic.Int32 // how many of the next requests get no response
		balancer := serve(t, func(w http.ResponseWriter, r *http.Request) {
			io.Copy(io.Discard, r.Body)
			if toFrozenNode.Add(-1) >= 0 {
				<-r.Context().Done()
				return
			}
			healthyNode(w, r)
		})
		p, err := newClient(t, 0, balancer).NewPublisher(t.Context(), api.Publish{Topic: "A"})
		mustSucceed(t, err)
		toFrozenNode.Store(1)
		if n, err := p.Publish(t.Context(), [][]byte{{1}}); n != 1 || err != nil {
			t.Errorf("after one silent attempt: got %d, %v, want 1 event", n, err)
		}

		toFrozenNode.Store(100)
		began := time.Now()
		_, err = p.Publish(t.Context(), [][]byte{{1}})
		wantKind(t, err, api.Unreachable, "no answer in time")
		if took, want := time.Since(began), 2*client.DefaultTimeout; took != want {
			t.Errorf("gave up after %v, want %v", took, want)
		}
	})
}

// freezable returns the address of a healthy node that leaves requests unanswered while frozen is set.
func freezable(t *testing.T, frozen *atomic.Bool) string {
	return serve(t, func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		if frozen.Load() {
			<-r.Context().Done()
			return
		}
		healthyNode(w, r)
	})
}

func TestSilentNodesAreGivenUpAfterTheTimeoutAndOneAddressesPartOfIt(t *testing.T) {
	prepare := map[string]func(*testing.T, *client.Client) func() error{
		"watch": func(t *testing.T, c *client.Client) func() error {
			watch := c.Watch(t.Context(), nil)
			return func() error {
				defer watch.Close()
				_, err := watch.Next()
				return err
			}
		},
		"publisher": func(t *testing.T, c *client.Client) func() error {
			p, err := c.NewPublisher(t.Context(), api.Publish{Topic: "A"})
			mustSucceed(t, err)
			return func() error {
				_, err := p.Publish(t.Context(), [][]byte{{1}})
				return err
			}
		},
	}
	for name, prepare := range prepare {
		for nodes, want := range map[int]time.Duration{1: 12 * time.Second, 2: 9 * time.Second, 3: 8 * time.Second} {
			memnet.Run(t, fmt.Sprint(name, " of ", nodes), func(t *testing.T) {
				var frozen atomic.Bool
				var addresses []string
				for range nodes {
					addresses = append(addresses, freezable(t, &frozen))
				}
				call := prepare(t, newClient(t, 6*time.Second, addresses...))
				frozen.Store(true)
				for range 2 {
					began := time.Now()
					wantKind(t, call(), api.Unreachable, "")
					if took := time.Since(began); took != want {
						t.Errorf("gave up after %v, want %v", took, want)
					}
				}
				time.AfterFunc(6*time.Second-time.Millisecond, func() { frozen.Store(false) })
				mustSucceed(t, call())
			})
		}
	}
}

func TestNodesThatFailAtOnceAreGivenUpAfterTheTimeout(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		began := time.Now()
		_, err := newClient(t, 0, refused(t), refused(t)).Watch(t.Context(), nil).Next()
		wantKind(t, err, api.Unreachable, "refused")
		if took := time.Since(began); took != client.DefaultTimeout {
			t.Errorf("gave up after %v", took)
		}
	})
}

func TestStreamThatEndsAtOnceIsNotReopenedInABusyLoop(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		endsAtOnce := serve(t, respond(200, api.Event{Subscribed: true}))
		began := time.Now()
		stream, err := newClient(t, 0, endsAtOnce, refused(t)).Subscribe(t.Context(), []string{"A"})
		mustSucceed(t, err)
		defer stream.Close()
		for range 10 {
			_, err := stream.Next()
			mustSucceed(t, err)
		}
		if took := time.Since(began); took != time.Second {
			t.Errorf("ten gaps took %v, want 1s", took)
		}
	})
}

func TestCheckOfAFileLeavesANodeThatIsLoading(t *testing.T) {
	for name, members := range map[string]http.HandlerFunc{
		"members are listed": respond(http.StatusOK, struct{}{}),
		"members are denied": failure(api.Forbidden, "no"),
	} {
		memnet.Run(t, name, func(t *testing.T) {
			loading, port := floehttp.NewStarting(nil, hclog.NewNullLogger()), memnet.Listen(t)
			go loading.Serve(port)
			defer loading.Close()
			routes := http.NewServeMux()
			routes.Handle("GET /v1/members", members)
			routes.Handle("POST /v1/routes/check", respond(http.StatusOK, api.Checked{OK: true}))
			c := newClient(t, time.Minute, port.Addr().String(), serve(t, routes.ServeHTTP))
			start := time.Now()
			checked, err := c.CheckRoutes(t.Context(), "newrt|start\nnewrt|end\n")
			if took := time.Since(start); err != nil || !checked.OK || took > client.DefaultTimeout {
				t.Errorf("got %+v, %v after %v", checked, err, took)
			}
		})
	}
}

func TestFileIsNotSentToANodeThatFailsItsHealthCheck(t *testing.T) {
	memnet.Run(t, "not ready", func(t *testing.T) {
		unready, ready := http.NewServeMux(), http.NewServeMux()
		unready.Handle("GET /v1/members", failure(api.NotReady, "loading"))
		unready.HandleFunc("POST /v1/routes/check", func(http.ResponseWriter, *http.Request) { t.Error("the file was sent") })
		ready.Handle("GET /v1/members", respond(http.StatusOK, struct{}{}))
		ready.Handle("POST /v1/routes/check", respond(http.StatusOK, api.Checked{OK: true}))
		c := newClient(t, time.Minute, serve(t, unready.ServeHTTP), serve(t, ready.ServeHTTP))
		checked, err := c.CheckRoutes(t.Context(), "newrt|start\nnewrt|end\n")
		if err != nil || !checked.OK {
			t.Errorf("got %+v, %v", checked, err)
		}
	})
}
