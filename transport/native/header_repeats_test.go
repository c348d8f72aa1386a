package native

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"floe/fsm"
	"floe/scripts/floetest/virtual"
	"floe/transport/ice/proto"
)

const repeatedHeaders = "NATS/1.0\r\nTag: b\r\nOne: 1\r\nTag: a: 5%\r\nTag:\r\nTag: b\r\nfloe.id: x\r\nfloe.id: y\r\n\r\nbody"

func TestWorkerGetsEveryValueOfARepeatedHeader(t *testing.T) {
	onEitherNode(t, 0, func(t *testing.T, c *groupCluster, at int) {
		c.group.do(t, fsm.CreateTopic{Name: "source"})
		c.group.do(t, fsm.Link{From: "source", To: "orders"})
		worker := connect(t, c.nodes[at].Native, "orders billing")
		defer worker.EndAnswers()
		stream := subscribe(t, c.nodes[at].Native, "orders")

		publisher, m := connect(t, c.nodes[0].Native), messageOf(repeatedHeaders)
		publisher.Publish([]byte("orders"), &m)
		publisher.Publish([]byte("source"), &m)
		publisher.Store([]byte("orders"), &m)
		publisher.Flush()
		time.Sleep(time.Second)

		want := regexp.MustCompile("^0 orders NATS/1.0\r\nOne: 1\r\nTag: b\r\nfloe.id: .{3,}\r\nTag: a: 5%\r\nTag: \r\nTag: b\r\n\r\nbody$")
		for _, got := range worker.receive(3) {
			if !want.MatchString(got) {
				t.Errorf("the worker got %q", got)
			}
			context := next(t, stream).Event.Context
			delete(context, keyEventID)
			if d := cmp.Diff(map[string]string{"One": "1", "Tag": "b"}, context); d != "" {
				t.Errorf("the context of an HTTP subscriber: %s", d)
			}
		}
	})
}

func TestContextHasEachKeyOnceAndFurtherValuesOnlyForWorkers(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := startGroupCluster(t, 1, 0)
		c.group.do(t, fsm.CreateTopic{Name: "other"})
		c.group.do(t, fsm.SetPolicy{Policy: fsm.Policy{Pattern: "other", Durable: true}})
		for topic, want := range map[string][]string{
			"orders": {"One=1", "Tag=b", "floe.id=x", "floe.repeated=Tag:a: 5%\nTag:\nTag:b\n"},
			"other":  {"One=1", "Tag=b", "floe.id=x"},
		} {
			var got []string
			ev := new(converter).eventFor(c.nodes[0].hub.Topic(topic), new(messageOf(repeatedHeaders)))
			for key, value := range ev.Parts().Context.All() {
				got = append(got, string(key)+"="+string(value))
			}
			if d := cmp.Diff(want, got); d != "" {
				t.Errorf("%s: %s", topic, d)
			}
		}
	})
}

func TestFurtherValuesOfAPublisherCannotForgeHeaders(t *testing.T) {
	forged := []string{"", "no colon", "Floe-Operation:destroy", "floe.id:1", "a b:c\rd", ""}
	context := proto.NewContext(map[string]string{keyRepeated: strings.Join(forged, "\r\n")})
	if got := string(appendContext(nil, context)); got != "a%20b: c%0Dd\r\n" {
		t.Errorf("got %q", got)
	}
}
