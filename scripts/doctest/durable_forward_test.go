package doctest_test

import (
	"io"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"floe/scripts/floetest"
)

// orderService applies each idempotency key once. Its first two responses to the order "two" fail, in different ways.
// It refuses the order "bad" until it is repaired.
type orderService struct {
	mu       sync.Mutex
	attempts map[string]int
	applied  string
	repaired atomic.Bool
}

func (s *orderService) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	order, err := io.ReadAll(r.Body)
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if string(order) == "bad" && !s.repaired.Load() {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	key := r.Header.Get("Idempotency-Key")
	s.attempts[key]++
	switch attempt := s.attempts[key]; {
	case string(order) == "two" && attempt == 1:
		w.WriteHeader(http.StatusServiceUnavailable)
	case string(order) == "two" && attempt == 2:
		s.applied += "two "
		panic(http.ErrAbortHandler) // the response is lost
	case attempt == 1:
		s.applied += string(order) + " "
	}
}

func (s *orderService) orders() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.applied
}

func (s *orderService) start(t *testing.T, address string) *http.Server {
	l, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Addr: l.Addr().String(), Handler: s}
	go server.Serve(l)
	t.Cleanup(func() { server.Close() })
	return server
}

// goWorker runs the Go programs of durable.md against one node.
type goWorker struct {
	*billing
	program string
}

func newGoWorker(t *testing.T, retry string) *goWorker {
	b := &billing{t: t, node: floetest.StartNode(t, "n1", "--nats", ":4222"), dir: t.TempDir()}
	b.node.Must("create", "orders.new")
	b.node.Must("policy", "set", "orders.>", "--durable", "--retry", retry, "--receipts")
	b.node.Must("group", "add", "orders.new", "billing")
	return &goWorker{b, b.goProgram("## Work")}
}

// goProgram returns the first block below a heading of durable.md, with the address of the node.
func (b *billing) goProgram(heading string) string {
	_, section, _ := strings.Cut(readPage(b.t, "durable.md"), heading)
	return strings.Replace(fenced.FindStringSubmatch(section)[2], "127.0.0.1", b.node.IP, 1)
}

// publish runs the manual's publisher.
func (w *goWorker) publish() (output string, err error) {
	w.write("publisher.go", w.goProgram("## Publish"))
	out, err := exec.CommandContext(w.t.Context(), "go", "run", filepath.Join(w.dir, "publisher.go")).CombinedOutput()
	return string(out), err
}

// useForwarder makes the manual's example forward to an address.
func (w *goWorker) useForwarder(address string) {
	addresses := strings.NewReplacer("127.0.0.1:8080", address, "127.0.0.1", w.node.IP)
	w.program = addresses.Replace(read(w.t, docs+"/examples/forwarder.go"))
}

func (w *goWorker) start() (kill func()) {
	w.write("main.go", w.program)
	binary := filepath.Join(w.dir, "worker")
	if out, err := exec.CommandContext(w.t.Context(), "go", "build", "-o", binary, filepath.Join(w.dir, "main.go")).CombinedOutput(); err != nil {
		w.t.Fatalf("%v: %s", err, out)
	}
	cmd := exec.CommandContext(w.t.Context(), "sh", "-c", "exec ./worker >>received 2>&1")
	cmd.Dir = w.dir
	if err := cmd.Start(); err != nil {
		w.t.Fatal(err)
	}
	return func() {
		cmd.Process.Kill()
		cmd.Wait()
	}
}

func TestWorkerOfTheManualGetsTheEventsOfItsAbsence(t *testing.T) {
	t.Parallel()
	w := newGoWorker(t, "5s")
	if out, err := w.publish(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	kill := w.start()
	w.await("billing order 1\n", w.received)
	kill()
	w.node.Must("pub", "orders.new", "order 2")
	defer w.start()()
	w.await("billing order 2\n", w.received)
}

func TestPublisherOfTheManualFailsWithoutAGroup(t *testing.T) {
	t.Parallel()
	w := newGoWorker(t, "5s")
	w.node.Must("group", "remove", "orders.new", "billing", "--yes")
	if out, err := w.publish(); err == nil || !strings.Contains(out, "no response from stream") {
		t.Errorf("%v: %s", err, out)
	}
}

func TestForwarderOfTheManualLetsFloeSetARefusedOrderAside(t *testing.T) {
	t.Parallel()
	b := newGoWorker(t, "300ms")
	service := &orderService{attempts: map[string]int{}}
	b.useForwarder(service.start(t, b.node.IP+":0").Addr)
	defer b.start()()
	for _, order := range []string{"one", "bad", "three"} {
		b.node.Must("pub", "orders.new", order)
	}
	b.await("one three ", service.orders)
	b.await("billing", func() string { return b.node.Must("failed", "list") })
	service.repaired.Store(true)
	b.node.Must("failed", "replay", "orders.new")
	b.await("one three bad ", service.orders)
}

func TestForwarderOfTheManualSurvivesARestartOfItsEndpointAndOfItself(t *testing.T) {
	t.Parallel()
	b := newGoWorker(t, "10m")
	service := &orderService{attempts: map[string]int{}}
	server := service.start(t, b.node.IP+":0")
	b.useForwarder(server.Addr)
	kill := b.start()
	b.node.Must("pub", "orders.new", "one")
	b.await("one ", service.orders)

	server.Close()
	b.node.Must("pub", "orders.new", "two")
	b.node.Must("pub", "orders.new", "three")
	b.await("will retry", b.received)
	server = service.start(t, server.Addr)
	b.await("one two three ", service.orders)

	server.Close()
	b.write("received", "")
	b.node.Must("pub", "orders.new", "four")
	b.await("will retry", b.received)
	kill()
	service.start(t, server.Addr)
	defer b.start()()
	b.await("one two three four ", service.orders)
}
