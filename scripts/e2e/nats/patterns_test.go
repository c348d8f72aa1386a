package nats

import (
	"strings"
	"testing"

	"floe/scripts/floetest"
	"floe/transport/http/client"
)

func TestSubFollowsPatternsAcrossNodes(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 3, withNATS)
	n1, n2 := c.Nodes[0], c.Nodes[1]
	waitNATSMesh(t, c.Nodes)
	_, done := startSub(t, n1, "watcher", "--match", "orders.*", "*.new", "--count", "5")
	n2.Must("create", "orders.big one", "source")
	n2.Must("link", "source", "orders.big one")
	listener := connectNATS(t, c.Nodes[2]).sub("orders.new")
	publisher := connectNATS(t, n2)
	publisher.pub("orders.new.deeper", "no match")
	publisher.pub("orders.old", "from NATS", "k=v")
	publisher.flush()
	n2.Must("pub", "--subject", "orders.new", "no topic", "--cost", "2", "--op", "add", "--context", "größe=a b")
	n2.Must("pub", "source", "over a link")
	n2.Must("pub", "--subject", "source", "a subject with a topic")
	floetest.FloeInput(t, "a line\n", "pub", "--addr", n2.HTTP(), "--subject", "orders.new", "--lines")
	want := "orders.old\tmessage\t0\tk=v\tfrom NATS\n" +
		"orders.new\tadd\t2\tcost=2,größe=a b\tno topic\n" +
		"orders.big one\tmessage\t0\t\tover a link\n" +
		"orders.big one\tmessage\t0\t\ta subject with a topic\n" +
		"orders.new\tmessage\t0\t\ta line\n"
	if o := <-done; o.Stdout != want {
		t.Errorf("floe sub: %v, want:\n%s", o, want)
	}
	listener.expect("no topic", "a line")

	for command, want := range map[string]string{
		"sub|orders.*": "use --match", "sub|orders.new": "use --match", "pub|orders.new": "use --subject",
		"sub|--match|" + strings.Repeat("a", 4001): "at most 4000 bytes",
		"sub|--match|a..b":                         "must be a pattern", "sub|--match|a b": "is not a pattern",
		"pub|--subject|orders.*": "is not a subject", "pub|--subject|a\r\nPING": "is not a subject",
	} {
		if o := n1.Floe(strings.Split(command, "|")...); o.Exit != 1 || !strings.Contains(o.Stderr, want) {
			t.Errorf("want a refusal with %q: %v", want, o)
		}
	}

	stream, err := n1.Client(floetest.Patience).SubscribeTo(t.Context(), client.Subscription{Patterns: []string{">"}})
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Close()
	n2.Kill()
	if line, err := stream.Next(); err != nil || !strings.Contains(line.Gap, "node n2 was lost") {
		t.Errorf("after n2 failed: %+v, %v, want a gap", line, err)
	}
}
