package event

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"

	"floe/cmd/node/internal/cli/clitest"
	"floe/cmd/node/internal/cli/command"
	"floe/scripts/floetest"
	"floe/scripts/floetest/syncbuf"
	"floe/scripts/floetest/virtual"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

// pipeline is a node with the topic A and a subscriber to it.
type pipeline struct {
	t       *testing.T
	address string
	events  *client.Stream
}

func newPipeline(t *testing.T, flags ...string) *pipeline {
	t.Helper()
	_, address := clitest.StartNode(t, flags...)
	clitest.MustRun(t, address, "create", "A", "--timeout", "1m")
	c := client.New(client.Config{Addresses: []string{address}, Timeout: floetest.Patience})
	ctx, cancel := context.WithTimeout(t.Context(), floetest.Patience)
	t.Cleanup(func() { cancel(); c.Close() })
	events, err := c.Subscribe(ctx, []string{"A"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(events.Close)
	return &pipeline{t, address, events}
}

// pub starts floe pub --lines. wait waits for it to exit, and checks its exit code and a part of its stderr.
func (p *pipeline) pub(ctx context.Context, in io.Reader, addresses string, args ...string) (wait func(int, string)) {
	var errs syncbuf.Buffer
	done := make(chan int, 1)
	args = append([]string{"pub", "--lines", "--timeout", "1m", "--addr", addresses}, args...)
	go func() {
		done <- clitest.Run(ctx, args, command.Process{In: in, Out: io.Discard, Err: &errs, Env: clitest.NoEnv})
	}()
	return func(code int, text string) {
		p.t.Helper()
		if got := <-done; got != code || !strings.Contains(errs.String(), text) {
			p.t.Fatalf("exit %d with %q, want %d with %q", got, errs.String(), code, text)
		}
	}
}

func (p *pipeline) expect(payloads ...string) (last *api.Received) {
	p.t.Helper()
	for len(payloads) > 0 {
		ev, err := p.events.Next()
		if err != nil {
			p.t.Fatal(err)
		}
		if last = ev.Received; last == nil {
			continue
		}
		if string(last.Data) != payloads[0] {
			p.t.Fatalf("got %.50q, want %.50q", last.Data, payloads[0])
		}
		payloads = payloads[1:]
	}
	return last
}

// proxy forwards to the node and counts connections. It drops the response to a batch with the payload "cut".
func (p *pipeline) proxy(connections *atomic.Int32) *httptest.Server {
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		response, err := http.Post("http://"+p.address+r.URL.Path, "application/json", bytes.NewReader(body))
		if err != nil {
			panic(err)
		}
		defer response.Body.Close()
		if bytes.Contains(body, []byte(`"Y3V0"`)) {
			panic(http.ErrAbortHandler)
		}
		w.WriteHeader(response.StatusCode)
		io.Copy(w, response.Body)
	}))
	s.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			connections.Add(1)
		}
	}
	s.Start()
	p.t.Cleanup(s.Close)
	return s
}

func TestPubLinesKeepsOrderOnOneConnection(t *testing.T) {
	p := newPipeline(t, "--message-size-max", "4KiB")
	lines := []string{"", " a\tb ", "\xff\x00"}
	for i := range 4200 { // more than one batch
		lines = append(lines, strconv.Itoa(i))
	}
	var connections atomic.Int32
	in := strings.NewReader("\ufeff" + strings.Join(lines, "\r\n"))
	p.pub(t.Context(), in, p.proxy(&connections).URL, "A", "-", "--op", "log", "--cost", "2", "--context", "k=v")(0, "")
	if last := p.expect(lines...); last.Operation != "log" || last.Cost != 2 || last.Context["k"] != "v" {
		t.Errorf("the last event is %+v", last)
	}
	// net/http gives up a connection if its writer is not scheduled within 50 ms, so allow for one more.
	if n := connections.Load(); n > 2 {
		t.Errorf("%d connections", n)
	}
}

func TestPubLinesStopsAtARefusedLine(t *testing.T) {
	p := newPipeline(t, "--message-size-max", "4KiB")
	for bad, why := range map[string]string{"\xff": "the data is not UTF-8", strings.Repeat("x", 5000): "the event has"} {
		in := strings.NewReader("a\nb\n" + bad + "\nc\n")
		p.pub(t.Context(), in, p.address, "A", "--ice-string")(1, "line 3 and later lines were not published: "+why)
		p.expect("a", "b")
	}
	p.pub(t.Context(), strings.NewReader(""), p.address, "missing")(1, "missing")
	p.pub(t.Context(), strings.NewReader(""), p.address, "A", "data")(2, "--lines")
	p.pub(t.Context(), strings.NewReader(""), p.address, "A")(0, "")
	p.pub(t.Context(), strings.NewReader("end"), p.address, "A")(0, "")
	p.expect("end")
}

func TestPubLinesFollowsASlowPipeline(t *testing.T) {
	p := newPipeline(t)
	in, input := io.Pipe()
	defer input.Close()
	ctx, interrupt := context.WithCancel(t.Context())
	wait := p.pub(ctx, in, p.address, "A")
	io.WriteString(input, "a\nb")
	p.expect("a")
	io.WriteString(input, "c\nd")
	p.expect("bc")
	interrupt()
	wait(1, "line 3 and later lines were not published: interrupted")
}

func TestPubLinesFailsOverWithoutDuplicates(t *testing.T) {
	p := newPipeline(t)
	first, second := p.proxy(new(atomic.Int32)), p.proxy(new(atomic.Int32))
	in, input := io.Pipe()
	wait := p.pub(t.Context(), in, first.URL+","+second.URL+","+p.address, "A")
	for _, line := range []string{"a", "b", "cut", "c"} {
		io.WriteString(input, line+"\n")
		p.expect(line)
		first.Close() // waits for the response
	}
	input.Close()
	wait(3, "warning: line 3: outcome unknown")
}

func TestLinesThatHaveArrivedAreReturnedTogetherAndInOrder(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		const text = "1\n2\n3\n4\n5\n6\n7\n8\n9\n"
		next := readLines(t.Context(), iotest.OneByteReader(strings.NewReader(text)))
		virtual.Wait()

		var got [][]byte
		lines, err := next()
		if len(lines) < readAhead {
			t.Errorf("got %q at first, want at least %d lines", lines, readAhead)
		}
		for ; err == nil; lines, err = next() {
			got = append(got, lines...)
		}
		if string(bytes.Join(got, []byte("\n")))+"\n" != text || err != io.EOF {
			t.Errorf("got %q, %v", got, err)
		}
	})
}
