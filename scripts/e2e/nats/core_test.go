package nats

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/peers"
	"floe/transport/http/api"
)

// The clients are on two non-voters, which have no leader once the only voter is dead.
func TestNATSAcrossNodes(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 1, withNATS)
	voter, a, b := c.Nodes[0], c.Add("n2", withNATS, "--non-voter"), c.Add("n3", withNATS, "--non-voter")
	c.WaitVoters(1)
	voter.Must("create", "led.topic", "leaderless.topic")
	c.WaitSame()
	waitNATSMesh(t, c.Nodes)
	checkAll := func(prefix string) {
		for _, subject := range []string{prefix + ".topic", prefix + ".plain"} {
			t.Run(subject, func(t *testing.T) {
				from, to := connectNATS(t, a), connectNATS(t, b)
				checkNATSNoResponders(from, subject)
				checkNATSRequests(from, to, subject)
				checkNATSQueueGroup(from, to, subject)
				checkNATSPublish(connectNATS(t, a, nats.NoEcho()), to, prefix, subject)
			})
		}
	}
	history := voter.Must("history")
	checkAll("led")
	if got := voter.Must("history"); got != history {
		t.Errorf("NATS clients changed the replicated state:\n%s", got)
	}
	voter.Kill()
	for _, n := range c.Running() {
		n.WaitStatus("without a leader", func(s api.Status) bool { return s.Leader == "" })
	}
	checkAll("leaderless")
	peers.NodeJS(t, "nats-core.mjs", natsOf(a), natsOf(b)).WaitLine("passed")
}

func checkNATSNoResponders(c natsClient, subject string) {
	if _, err := c.Request(subject, nil, floetest.Patience); !errors.Is(err, nats.ErrNoResponders) {
		c.t.Errorf("request without a responder: %v", err)
	}
	js, err := c.JetStream(nats.MaxWait(floetest.Patience))
	c.must(err)
	c.sub("$JS.>") // a subscriber must not turn the failure into a timeout
	if _, err := js.AccountInfo(); !errors.Is(err, nats.ErrJetStreamNotEnabled) {
		c.t.Errorf("JetStream call: %v, want ErrJetStreamNotEnabled", err)
	}
}

func checkNATSRequests(from, to natsClient, subject string) {
	service := to.sub(subject)
	for i := range 20 { // no flush: the reply must find an inbox that was subscribed just before the request
		inbox, err := from.SubscribeSync(nats.NewInbox())
		from.must(errors.Join(err, inbox.AutoUnsubscribe(1)))
		text := strconv.Itoa(i)
		from.must(from.PublishRequest(subject, inbox.Subject, []byte(text)))
		to.must(service.expect(text).Respond([]byte("re " + text)))
		natsSub{inbox, from.t}.expect("re " + text)
	}
	to.must(service.Unsubscribe())
	to.flush()
	checkNATSNoResponders(from, subject)
}

func checkNATSQueueGroup(from, to natsClient, subject string) {
	const count = 100
	work := make(chan *nats.Msg, 3*count)
	for _, c := range []natsClient{from, to, to} {
		member, err := c.ChanQueueSubscribe(subject, "workers", work)
		c.must(err)
		c.flush()
		defer func() { c.must(member.Unsubscribe()); c.flush() }()
	}
	for i := range count {
		from.pub(subject, strconv.Itoa(i))
	}
	texts, members := map[string]bool{}, map[*nats.Subscription]bool{}
	late := harness.Context(from.t)
	for range count {
		select {
		case m := <-work:
			texts[string(m.Data)], members[m.Sub] = true, true
		case <-late.Done():
		}
	}
	if len(texts) != count || len(members) != 3 || len(work) > 0 {
		from.t.Errorf("%d members received %d distinct messages and %d more, want 3, %d and 0", len(members), len(texts), len(work), count)
	}
}

// checkNATSPublish checks publishing from one client to another. The publishing client must have the NoEcho option.
func checkNATSPublish(from, to natsClient, prefix, subject string) {
	own, exact, star, tail := from.sub(subject), to.sub(subject), to.sub(prefix+".*"), to.sub(prefix+".>")
	largest := strings.Repeat("x", int(from.MaxPayload()))
	from.pub(prefix, "above")
	from.pub(subject+".x", "below")
	from.pub(subject, "")
	from.pub(subject, largest)
	from.pub(subject, "\x00\r\nPING\r\n", "Key=1", "Key=2", "key=a: b")
	tail.expect("below")
	for _, s := range []natsSub{exact, star, tail} {
		m := s.expect("", largest, "\x00\r\nPING\r\n")
		if m.Subject != subject || len(m.Header) != 2 || !slices.Equal(m.Header["Key"], []string{"1", "2"}) || m.Header.Get("key") != "a: b" {
			to.t.Errorf("subscription to %s: got %s with %q", s.Subject, m.Subject, m.Header)
		}
		to.must(s.Unsubscribe())
	}
	to.pub(subject, "not an echo")
	own.expect("not an echo")
	to.flush()
}

func TestNATSClientsFollowADrain(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 2, withNATS)
	stays, drained := c.Nodes[0], c.Nodes[1]
	waitNATSMesh(t, c.Nodes)
	warned := make(chan bool, 100)
	client := connectNATS(t, drained, nats.LameDuckModeHandler(func(*nats.Conn) { warned <- true }))
	sub := client.sub("news")
	drained.Must("drain")
	select {
	case <-warned:
	case <-harness.Context(t).Done():
		t.Fatal("the client was not told of lame-duck mode")
	}
	client.waitReconnected()
	if got := client.ConnectedAddr(); got != natsOf(stays) {
		t.Fatalf("the client moved to %s, want %s", got, natsOf(stays))
	}
	connectNATS(t, stays).pub("news", "moved")
	sub.expect("moved")

	drained.Must("drain", "--undo")
	waitNATSMesh(t, c.Nodes)
}
