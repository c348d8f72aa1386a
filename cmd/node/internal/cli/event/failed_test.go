package event_test

import (
	"bytes"
	"context"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"floe/cmd/node/internal/cli/clitest"
	"floe/cmd/node/internal/cli/console"
	"floe/scripts/floetest"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/poll"
	"floe/scripts/suite/ice"
	"floe/transport/http/api"
	"floe/transport/http/client"
	"floe/transport/ice/proto"
)

const failedEvent = `{"topic":"orders","subscriber":"billing","text":"one"}` + "\n"

// nodeWithFailedEvent starts a node that has failedEvent in a file, and no topics.
func nodeWithFailedEvent(t *testing.T) (address string) {
	data := clitest.WriteTree(t, map[string]string{"lock": "", "spool/failed/orders.jsonl": failedEvent})
	_, address = clitest.StartNode(t, "--data", data)
	return address
}

func wantFailedEvents(t *testing.T, address, want string) {
	t.Helper()
	if got, _ := clitest.MustRun(t, address, "failed", "show"); got != want {
		t.Errorf("the failed events are %q, want %q", got, want)
	}
}

func TestFailedDiscardAsksAlsoForOneFile(t *testing.T) {
	address := nodeWithFailedEvent(t)
	for _, c := range []struct {
		answer, left string
		code         int
	}{{answer: "n\n", left: failedEvent, code: 1}, {answer: "y\n"}} {
		answer, err := os.Open(clitest.WriteTemp(t, "answer", c.answer))
		if err != nil {
			t.Fatal(err)
		}
		defer answer.Close()
		var screen strings.Builder
		p := clitest.Process("FLOE_TIMEOUT=" + floetest.Patience.String())
		p.In = console.ControllingTerminal{File: answer}
		p.Out = &screen
		p.Err = &screen
		code := clitest.Run(t.Context(), []string{"failed", "discard", "--addr", address}, p)
		if code != c.code || !strings.Contains(screen.String(), `1 failed event: receiver "billing" of topic "orders"`) {
			t.Errorf("answer %q: exit %d: %s", c.answer, code, &screen)
		}
		wantFailedEvents(t, address, c.left)
	}
}

func TestFailedCommandsWarnIfNoTopicOrFileHasTheName(t *testing.T) {
	address := nodeWithFailedEvent(t)
	clitest.MustRun(t, address, "create", "idle")
	for _, verb := range []string{"list", "show", "replay", "discard"} {
		for topic, warns := range map[string]bool{"ordres": true, "orders.>": true, "idle": false} {
			_, errs := clitest.MustRun(t, address, "failed", verb, topic)
			if strings.Contains(errs, "no topic has the name") != warns {
				t.Errorf("%s %s: %q, want a warning = %t", verb, topic, errs, warns)
			}
		}
	}
	out, errs := clitest.MustRun(t, address, "failed", "list", "orders")
	if !strings.Contains(out, "billing") || strings.Contains(errs, "warning") || !strings.Contains(errs, "node's log") {
		t.Errorf("the file of a topic that is gone: %s%s", out, errs)
	}
}

func TestFailedReplayWarnsOfAPolicyThatCanDropItsEvents(t *testing.T) {
	address := nodeWithFailedEvent(t)
	clitest.MustRun(t, address, "create", "orders")
	for flags, want := range map[string]string{
		"--durable --retry 1s":              "",
		"--durable":                         "",
		"--durable --retry 1s --max-age 8s": "waits for 8s",
	} {
		clitest.MustRun(t, address, strings.Fields("policy set orders "+flags)...)
		_, _, errs := clitest.RunAt(address, "failed", "replay")
		if !strings.Contains(errs, want) || strings.Contains(errs, "warning") != (want != "") {
			t.Errorf("%s: %q, want %q", flags, errs, want)
		}
	}
}

// subscribeBilling creates the topic and the subscription of failedEvent.
func subscribeBilling(t *testing.T, address, at string) {
	t.Helper()
	proxy, err := proto.ParseProxy("billing:tcp -h " + strings.Replace(at, ":", " -p ", 1))
	if err != nil {
		t.Fatal(err)
	}
	clitest.MustRun(t, address, "policy", "set", "orders", "--durable", "--retry", "1h")
	c := client.New(client.Config{Addresses: []string{address}, Timeout: floetest.Patience})
	defer c.Close()
	_, err = c.ImportIceStorm(t.Context(), api.ImportIceStorm{Instance: "IceStorm", Topics: []string{"orders"},
		Receivers: []api.ImportReceiver{{Topic: "orders", Proxy: proto.AppendProxy(nil, &proxy, proto.Encoding11)}}})
	if err != nil {
		t.Fatal(err)
	}
}

func TestFailedReplayKeepsTheEventsOfAnAbsentSubscriber(t *testing.T) {
	address := nodeWithFailedEvent(t)
	subscribeBilling(t, address, memnet.RefusingAddress(t))
	code, out, errs := clitest.RunAt(address, "failed", "replay")
	if code != 1 || out != "replayed 0 events\n" || !strings.Contains(errs, "the subscriber is absent") {
		t.Errorf("exit %d: %s%s", code, out, errs)
	}
	wantFailedEvents(t, address, failedEvent)
	clitest.MustRun(t, address, "pub", "--replay", clitest.WriteTemp(t, "copy.jsonl", failedEvent))
}

func TestFailedReplayServesASubscriberThatIsBusyWithARepeatedEvent(t *testing.T) {
	address := nodeWithFailedEvent(t)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var attempts atomic.Int32
	var replayed atomic.Bool
	work, finish := context.WithCancel(t.Context())
	defer finish()
	t.Cleanup(ice.ServeOrBreak(listener, func(r *proto.Request) error {
		if bytes.HasSuffix(r.Encaps, []byte("slow")) && attempts.Add(1) == 1 {
			return ice.ErrThrow
		}
		if attempts.Load() > 1 {
			<-work.Done()
		}
		if bytes.HasSuffix(r.Encaps, []byte("one")) {
			replayed.Store(true)
		}
		return nil
	}).Close)
	subscribeBilling(t, address, listener.Addr().String())
	clitest.MustRun(t, address, "pub", "orders", "slow")
	poll.Until(t, "the repeated event", func() bool { return attempts.Load() > 1 })

	clitest.MustRun(t, address, "failed", "replay")
	finish()
	poll.Until(t, "the replayed event", replayed.Load)
	wantFailedEvents(t, address, "")
}

func TestPrunedGroupKeepsItsEventsForOneReplay(t *testing.T) {
	_, address := clitest.StartNode(t, "--stop-timeout", "100ms")
	const graph = "create orders\npolicy set orders --durable\ngroup add orders audit\n"
	withBilling := clitest.WriteTemp(t, "with.txt", graph+"group add orders billing\n")
	clitest.MustRun(t, address, "apply", withBilling)
	events := strings.Repeat(`{"topic":"orders","text":"`+strings.Repeat("x", 1000)+"\"}\n", 3000) // they take several reads
	clitest.MustRun(t, address, "pub", "--replay", clitest.WriteTemp(t, "events.jsonl", events), "--speed", "max")
	wantOutput := func(code int, want string, args ...string) {
		t.Helper()
		if got, out, errs := clitest.RunAt(address, args...); got != code || !strings.Contains(out+errs, want) {
			t.Fatalf("%s: exit %d, want %d and %q: %s%s", args, got, code, want, out, errs)
		}
	}

	without := clitest.WriteTemp(t, "without.txt", graph)
	wantOutput(0, `"set_aside": true`, "apply", without, "--prune", "--diff", "--json")
	wantOutput(0, "set aside for floe failed replay: 3000 queued events", "apply", without, "--prune")
	wantOutput(0, "group/billing", "failed", "list")
	shown, _ := clitest.MustRun(t, address, "failed", "show", "orders", "group/billing")
	if n := strings.Count(shown, `"subscriber":"group/billing"`); n != 3000 || strings.Count(shown, "\n") != n {
		t.Errorf("%d events are shown", n)
	}
	wantOutput(1, `only for the queue group "billing"`, "failed", "replay")

	clitest.MustRun(t, address, "apply", withBilling)
	wantOutput(0, "replayed 3000 events", "failed", "replay")
	wantOutput(0, "discarded 3000 queued events", "group", "remove", "orders", "billing")
	wantFailedEvents(t, address, "")

	wantOutput(0, "set aside", "apply", clitest.WriteTemp(t, "other.txt", "create other\n"), "--prune")
	wantOutput(1, `topic "orders" does not exist`, "failed", "replay")
	wantOutput(0, "discarded 3000 events", "failed", "discard")
	wantFailedEvents(t, address, "")
}
