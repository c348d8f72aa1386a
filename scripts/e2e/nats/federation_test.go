package nats

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/peers"
	"floe/scripts/rmrapp"
	"floe/transport/http/api"
)

// natsFederation has a publisher and a subscriber of each kind. Events are written as "TOPIC COST TEXT".
type natsFederation struct {
	t          *testing.T
	goClient   natsClient
	goSub      natsSub
	js         *peers.Process
	ice        *peers.Subscriber
	app        *rmrapp.App
	want, inGo []string
}

// A links to B at cost 0 and to C at cost 1. B links to D, but no event from A reaches D, because an event crosses only
// one link. Both NATS clients are given only the leader's address, and the leader is killed.
func TestNATSFederationSurvivesKilledLeader(t *testing.T) {
	t.Parallel()
	c := harness.StartThreeNodes(t, withNATS)
	victim := c.WaitLeader()
	others := slices.DeleteFunc(c.Running(), func(n *floetest.Node) bool { return n == victim })
	victim.Must("admin", "-e", "create A B C D; link A B 0; link A C 1; link B D 0; create steady.from steady.to; link steady.from steady.to")
	harness.LoadRoutes(t, victim, "newrt|start\nmse|500|-1|topic:A\nnewrt|end|1\n")
	f := &natsFederation{t: t, app: harness.StartApp(t, others[0], rmrapp.Config{})}
	f.ice = peers.Subscribe(t, harness.Service(others...), peers.CPP, "A,B,C,D", "--mode", "oneway")
	harness.WaitSubscriberCount(t, c.Nodes, 4)
	waitNATSMesh(t, c.Nodes)
	f.goClient = connectNATS(t, victim)
	f.goSub = f.goClient.sub("*")
	f.js = peers.NodeJS(t, "nats-client.mjs", natsOf(victim), "*")
	f.js.WaitLine("ready")
	f.publish("before", others[0], others[1])
	f.check()

	// Traffic between the other nodes loses nothing.
	steady, sender := connectNATS(t, others[0]).sub("steady.to"), connectNATS(t, others[1])
	for i := range 1000 {
		sender.pub("steady.from", strconv.Itoa(i))
		if i == 500 {
			victim.Kill()
		}
	}
	for i := range 1000 {
		steady.expect(strconv.Itoa(i))
	}

	f.goClient.waitReconnected()
	f.js.WaitLine("reconnected")
	f.publish("after", others[1], others[0])
	f.check()
}

func (f *natsFederation) publish(round string, iceNode, rmrNode *floetest.Node) {
	harness.SendTo(f.t, f.app, harness.RMRAddr(rmrNode), harness.Message(500, "rmr-"+round))
	f.want = append(f.want, "A - rmr-"+round) // an RMR message that is routed to a topic crosses no link
	peers.Publish(f.t, harness.Service(iceNode), peers.CPP, "A", "--op", "say", "--text", "ice-"+round, "--count", "3", "--cost", "2,1,0",
		"--publisher-kind", "local")
	for _, cost := range []string{"2", "1", "0"} {
		f.goClient.pub("A", "go-"+round, "cost="+cost)
		f.js.Send("A " + cost + " js-" + round)
	}
	for _, text := range []string{" ice-", " go-", " js-"} {
		for _, event := range []string{"A 0", "A 1", "A 2", "B 0", "B 1", "B 2", "C 0", "C 1"} {
			f.want = append(f.want, event+text+round)
		}
	}
}

// check compares the events that each subscriber has received so far with f.want, ignoring order.
func (f *natsFederation) check() {
	f.t.Helper()
	for len(f.inGo) < len(f.want) {
		m := f.goSub.next()
		f.inGo = append(f.inGo, fmt.Sprintf("%s %s %s", m.Subject, cmp.Or(m.Header.Get("cost"), "-"), m.Data))
	}
	var inIce, inJS []string
	for _, e := range f.ice.WaitEvents(len(f.want)) {
		inIce = append(inIce, e.Topic+" "+e.Cost+" "+e.Text)
	}
	f.js.WaitFor("all events", func(lines []string) bool {
		inJS = nil
		for _, line := range lines {
			if event, ok := strings.CutPrefix(line, "msg "); ok {
				inJS = append(inJS, event)
			}
		}
		return len(inJS) >= len(f.want)
	})
	for who, got := range map[string][]string{"nats.go": f.inGo, "Ice": inIce, "JavaScript": inJS} {
		if !harness.SameElements(got, f.want) {
			f.t.Fatalf("%s received %q, want %q", who, got, f.want)
		}
	}
}

func TestNATSMapsToIceAndRMR(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "n1", withNATS)
	n.Must("create", "in", "out", "rmr")
	client := connectNATS(t, n)
	in, ice := client.sub("in"), peers.Subscribe(t, harness.Service(n), peers.CPP, "out", "--mode", "oneway")

	client.pub("out", "bytes", "k=first", "k=second")
	client.pub("out", "text", "Floe-Operation=say")
	for _, op := range []string{"mark", "count"} { // an Ice event survives a round trip through a NATS client
		peers.Publish(t, harness.Service(n), peers.CPP, "in", "--op", op, "--context", "k=v")
		m := in.next()
		if m.Header.Get("Floe-Operation") != op || (m.Header.Get("Floe-Encapsulation") == "true") != (op == "count") {
			t.Errorf("operation %s has the headers %q", op, m.Header)
		}
		m.Subject = "out"
		client.must(client.PublishMsg(m))
	}
	var got []string
	for _, e := range ice.WaitEvents(4) {
		got = append(got, fmt.Sprintf("%s %s %v %d", e.Op, e.Mode, e.Context, e.Bytes))
	}
	if want := []string{"message normal map[k:first] 5", "say normal map[] 4", "mark idempotent map[k:v] 16", "count normal map[k:v] 16"}; !slices.Equal(got, want) {
		t.Errorf("the Ice subscriber received %q, want %q", got, want)
	}

	app := harness.StartApp(t, n, rmrapp.Config{})
	harness.LoadRoutes(t, n, "newrt|start\nmse|500|-1|topic:in\nmse|600|3|"+app.ID()+"\nnewrt|end|2\n")
	n.Must("link", "rmr", "--to-messages", "600/3")
	client.pub("rmr", "to RMR", "meid=gnb_1")
	if r := harness.Receive(t, app, "to RMR"); r.Type != 600 || r.SubID != 3 || string(r.MEID) != "gnb_1" {
		t.Errorf("the xApp received type %d/%d for %q", r.Type, r.SubID, r.MEID)
	}
	harness.SendTo(t, app, harness.RMRAddr(n), harness.Message(500, "from RMR"))
	if h := in.expect("from RMR").Header; h.Get("mtype") != "500" || h.Get("source") != app.ID() {
		t.Errorf("an RMR message has the headers %q", h)
	}
}

func TestNATSEscapesNamesAndContexts(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "n1", withNATS)
	client, http := connectNATS(t, n), n.Client(floetest.Patience)
	subjects := map[string]string{
		"a.b/ü": "a.b/ü", "50%": "50%", "a b": "a%20b", "a%20b": "a%2520b", "x\r\nPING": "x%0D%0APING",
		"a.*": "a.%2A", ">": "%3E", ".a..b.": "%2Ea.%2Eb%2E", "": "%", "%": "%25",
	}
	n.Must(slices.AppendSeq([]string{"create"}, maps.Keys(subjects))...)
	all, js := client.sub(">"), peers.NodeJS(t, "nats-client.mjs", natsOf(n), ">")
	js.WaitLine("ready")
	context := map[string]string{"a: b": "1\r\n\r\n2", "": " x ", "ü": "ü", "Floe-Operation": "other", "cost": "1"}
	const headers = "map[%:[%20x%20] %46loe-Operation:[other] %C3%BC:[ü] a%3A%20b:[1%0D%0A%0D%0A2] cost:[1]]"
	for topic, subject := range subjects {
		client.must(http.Publish(t.Context(), api.Publish{Topic: topic, Context: context, Data: []byte("out")}))
		if m := all.expect("out"); m.Subject != subject || fmt.Sprint(m.Header) != headers {
			t.Fatalf("topic %q: got %s with %v, want %s with %s", topic, m.Subject, m.Header, subject, headers)
		}
		js.WaitLine("msg " + subject + " 1 out")

		stream, err := http.Subscribe(harness.Context(t), []string{topic})
		client.must(err)
		client.pub(subject, "in")
		all.expect("in")
		var ev api.Event
		for ev.Received == nil && err == nil {
			ev, err = stream.Next()
		}
		stream.Close()
		if err != nil || string(ev.Received.Data) != "in" {
			t.Errorf("subject %s: topic %q received %+v, %v", subject, topic, ev.Received, err)
		}
	}
}
