package client_test

import (
	"context"
	"io"
	"net"
	"net/http"
	"reflect"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/virtual"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

// serviceContext is cancellable, and never canceled. It counts the derived contexts that are still registered with it.
type serviceContext struct {
	context.Context
	done    chan struct{}
	derived atomic.Int64
}

func (c *serviceContext) Done() <-chan struct{} { return c.done }

func (c *serviceContext) AfterFunc(func()) (stop func() bool) {
	c.derived.Add(1)
	var stopped atomic.Bool
	return func() bool {
		first := !stopped.Swap(true)
		if first {
			c.derived.Add(-1)
		}
		return first
	}
}

// answerAnything responds to each request with an empty result. A stream gets one item, and then breaks.
func answerAnything(w http.ResponseWriter, r *http.Request) {
	io.Copy(io.Discard, r.Body)
	switch {
	case r.URL.Path == "/v1/watch":
		io.WriteString(w, "event: progress\nid: 1\ndata: {}\n\n")
	case r.URL.Path == "/v1/events" && r.Method == http.MethodGet, strings.HasSuffix(r.URL.Path, "/next"):
		io.WriteString(w, `{"subscribed":true,"tracing":"n1"}`+"\n"+`{"missed":1}`+"\n")
	default:
		io.WriteString(w, "null")
	}
}

// callWithAnyArguments calls a method, and then uses and closes the publisher or stream that it returns.
func callWithAnyArguments(ctx context.Context, method reflect.Value) {
	values := []any{ctx, io.Discard, "A", []string{"A"}, 5, int64(1), time.Minute, [][]byte{{1}}, []api.Publish{{Topic: "A"}},
		[]api.Change{{Op: "link"}}, func() io.Reader { return strings.NewReader("x") }}
	var args []reflect.Value
	for parameter := range method.Type().Ins() {
		arg := reflect.Zero(parameter)
		for _, value := range values {
			if reflect.TypeOf(value).AssignableTo(parameter) {
				arg = reflect.ValueOf(value)
			}
		}
		args = append(args, arg)
	}
	if method.Type().IsVariadic() {
		args = args[:len(args)-1]
	}
	results := method.Call(args)
	if len(results) == 0 || results[0].Kind() != reflect.Pointer || results[0].IsNil() {
		return
	}
	for _, name := range []string{"Publish", "Next", "Next", "Next", "Stop", "Close"} {
		if next := results[0].MethodByName(name); next.IsValid() {
			callWithAnyArguments(ctx, next)
		}
	}
}

func TestCallsLeaveNoContextGoroutineOrConnection(t *testing.T) {
	nodes := map[string]func(*testing.T) string{
		"healthy":  func(t *testing.T) string { return serve(t, answerAnything) },
		"dead":     refused,
		"full":     func(t *testing.T) string { return serve(t, diskFull) },
		"refusing": func(t *testing.T) string { return serve(t, failure(api.Forbidden, "no")) },
		"slow": func(t *testing.T) string {
			return serve(t, func(_ http.ResponseWriter, r *http.Request) {
				io.Copy(io.Discard, r.Body)
				<-r.Context().Done()
			})
		},
		"draining": func(t *testing.T) string {
			return serve(t, func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Floe-Draining", "true")
				answerAnything(w, r)
			})
		},
	}
	for _, list := range []string{"", "healthy", "dead", "slow", "refusing", "full full", "dead healthy", "slow healthy", "full healthy", "draining healthy"} {
		memnet.Run(t, "nodes "+list, func(t *testing.T) {
			var addresses []string
			for kind := range strings.FieldsSeq(list) {
				addresses = append(addresses, nodes[kind](t))
			}
			virtual.Wait()
			idle := runtime.NumGoroutine()
			for method := range reflect.TypeFor[*client.Client]().Methods() {
				if method.Type.NumIn() < 2 || method.Type.In(1) != reflect.TypeFor[context.Context]() {
					continue
				}
				c := newClient(t, 0, addresses...)
				open := countConnections(t, c)
				ctx := &serviceContext{Context: context.Background(), done: make(chan struct{})}
				for range 4 {
					callWithAnyArguments(ctx, reflect.ValueOf(c).Method(method.Index))
					virtual.Wait()
				}
				if ctx.derived.Load() != 0 || int(open.Load()) > 2*len(addresses) {
					t.Errorf("%s leaves %d contexts and %d connections", method.Name, ctx.derived.Load(), open.Load())
				}
				c.Close()
				virtual.Wait()
				if open.Load() != 0 {
					t.Errorf("%s leaves %d connections in use", method.Name, open.Load())
				}
			}
			if left := runtime.NumGoroutine() - idle; left >= 4 { // the runtime starts a few of its own
				t.Errorf("%d goroutines are left", left)
			}
		})
	}
}

// countConnections returns the number of the client's open connections.
func countConnections(t *testing.T, c *client.Client) *atomic.Int64 {
	open := new(atomic.Int64)
	c.SetDial(func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := memnet.For(t).DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		open.Add(1)
		return &openConn{Conn: conn, open: open}, nil
	})
	return open
}

type openConn struct {
	net.Conn
	open   *atomic.Int64
	closed atomic.Bool
}

func (c *openConn) Close() error {
	if !c.closed.Swap(true) {
		c.open.Add(-1)
	}
	return c.Conn.Close()
}
