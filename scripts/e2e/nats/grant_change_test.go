package nats

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/nats-io/nats.go"

	"floe/scripts/floetest"
	"floe/scripts/peers"
)

// scriptedService has the commands and the output of nats-service.mjs.
type scriptedService interface {
	Send(line string)
	Lines() []string
}

// goService implements scriptedService with nats.go.
type goService struct {
	client   natsClient
	requests sync.WaitGroup

	mu    sync.Mutex
	lines []string
}

func (g *goService) print(words ...string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.lines = append(g.lines, strings.Join(words, " "))
}

func (g *goService) Lines() []string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Clone(g.lines)
}

func (g *goService) Send(line string) {
	command, rest, _ := strings.Cut(line, " ")
	subject, argument, _ := strings.Cut(rest, " ")
	if command == "request" {
		g.requests.Go(func() {
			_, err := g.client.RequestWithContext(g.client.t.Context(), subject, []byte(argument))
			if err != nil {
				g.print("failed", err.Error())
				return
			}
			g.print("answered", subject, argument)
		})
		return
	}
	_, err := g.client.QueueSubscribe(subject, argument, func(m *nats.Msg) {
		g.print("msg", subject, string(m.Data))
		_ = m.Respond(nil) // only a worker's events have a reply subject
	})
	g.client.must(err)
	g.client.flush()
	g.print("subscribed", subject)
}

// expectLines returns an error unless the service has printed that many different lines that contain part.
func expectLines(service scriptedService, want int, part string) error {
	lines := service.Lines()
	found := map[string]bool{}
	for _, line := range lines {
		if strings.Contains(line, part) {
			found[line] = true
		}
	}
	if len(found) < want {
		return fmt.Errorf("%d of %d lines have %q; the output ends with %q", len(found), want, part, lines[max(0, len(lines)-5):])
	}
	return nil
}

// Each client is a subscriber, a plain queue member, a worker and a requester on one connection. Its first grant comes late.
func TestClientsGetAllMessagesAfterTheirGrantIsRestored(t *testing.T) {
	t.Parallel()
	s := startGroupSite(t, "orders.stored")
	n1, n2 := s.Nodes[0], s.Nodes[1]
	n1.Must("policy", "set", "orders.stored", "--durable", "--receipts", "--yes")
	token := strings.TrimSpace(n1.Must("token", "add", "echo", "--role", "publish", "--subscribe", "orders.echo"))
	echo := s.connect(t, n2, token)
	_, err := echo.Subscribe("orders.echo", func(m *nats.Msg) { _ = m.Respond(nil) })
	echo.must(err)
	echo.flush()

	for library, start := range map[string]func(t *testing.T, token string) scriptedService{
		"go": func(t *testing.T, token string) scriptedService {
			g := &goService{client: s.connect(t, n2, token)}
			g.client.SetErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) { g.print("error", err.Error()) })
			t.Cleanup(g.requests.Wait)
			return g
		},
		"js": func(t *testing.T, token string) scriptedService {
			return peers.NodeJS(t, "nats-service.mjs", natsOf(n2), s.ca, token)
		},
	} {
		for change, withdraw := range map[string]string{"narrowed": "access grant %s --subscribe other", "revoked": "access revoke %s"} {
			name := library + "-" + change
			t.Run(name, func(t *testing.T) {
				token := strings.TrimSpace(n2.Must("token", "add", name, "--role", "publish"))
				s.testRestoredGrant(t, start(t, token), name, fmt.Sprintf(withdraw, "token:"+name))
			})
		}
	}
}

// testRestoredGrant publishes at n1 for a service at n2, whose token has the given name and no grant yet.
func (s *groupSite) testRestoredGrant(t *testing.T, service scriptedService, name, withdraw string) {
	const count = 200
	n1 := s.Nodes[0]
	news, plain, jobs := "orders.news."+name, "orders.plain."+name, "orders.jobs."+name
	await := func(want int, part string) {
		t.Helper()
		floetest.Eventually(t, floetest.Patience, func() error { return expectLines(service, want, part) })
	}
	grantAndRequest := func(label string) {
		t.Helper()
		n1.Must("access", "grant", "token:"+name, "--publish", "orders.>", "--subscribe", "orders.>")
		s.WaitSame()
		for _, subject := range []string{"orders.echo", "orders.stored"} {
			for i := range count {
				service.Send(fmt.Sprintf("request %s %s-%d", subject, label, i))
			}
			await(count, "answered "+subject+" "+label)
		}
	}
	n1.Must("create", jobs)
	n1.Must("group", "add", jobs, "billing")

	service.Send("request orders.early x")
	await(1, `Publish to "orders.early"`)
	grantAndRequest("granted")
	service.Send("subscribe " + news)
	service.Send("subscribe " + plain + " billing")
	service.Send("subscribe " + jobs + " billing")
	await(3, "subscribed ")

	n1.Must(strings.Fields(withdraw)...)
	await(3, "Permissions Violation for Subscription")
	for _, subject := range []string{news, plain, jobs} {
		s.publish(t, s.Nodes[1], subject, "meanwhile")
	}
	service.Send("request orders.denied x")
	await(1, `Publish to "orders.denied"`)
	if expectLines(service, 1, "meanwhile") == nil {
		t.Error("a message arrived without a grant")
	}

	grantAndRequest("restored")
	for _, subject := range []string{news, plain, jobs} {
		floetest.Eventually(t, floetest.Patience, func() error { // until n1 knows that the subscription has resumed
			s.publish(t, n1, subject, "probe")
			return expectLines(service, 1, "msg "+subject+" probe")
		})
		s.publish(t, n1, subject, numbered(count)...)
		await(count, "msg "+subject+" order-")
	}
	await(1, "msg "+jobs+" meanwhile")
	waitGroupBacklog(t, n1, jobs, 0)
}
