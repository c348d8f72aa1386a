package doctest_test

import (
	"io"
	"net"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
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

// useForwarder replaces the subscriber's servant with the manual's forwarder to an address.
func (b *billing) useForwarder(address string) {
	_, section, _ := strings.Cut(readPage(b.t, "durable.md"), "## Forward events to an HTTP service")
	class := strings.Replace(fenced.FindStringSubmatch(section)[2], "127.0.0.1:8080", address, 1)
	program := read(b.t, filepath.Join(b.dir, "main.py"))
	b.write("main.py", regexp.MustCompile(`class Billing.*\n.*\n`).ReplaceAllLiteralString(program, class+"\n"))
}

func TestForwarderOfTheManualLetsFloeSetARefusedOrderAside(t *testing.T) {
	t.Parallel()
	b := newBilling(t)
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
	b := newBilling(t)
	service := &orderService{attempts: map[string]int{}}
	server := service.start(t, b.node.IP+":0")
	b.node.Must("policy", "set", "orders.>", "--durable", "--retry", "10m")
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
