package monitor

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"floe/cmd/node/internal/cli/clitest"
	"floe/scripts/floetest/needs"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

func TestTopCountsEveryPublishAndNeverFalls(t *testing.T) {
	_, address := clitest.StartNode(t, "--nats", "127.0.0.1:0")
	node := client.New(client.Config{Addresses: []string{address}, Timeout: time.Minute})
	defer node.Close()
	top := func() api.Top {
		top, err := node.Top(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return top
	}
	clitest.MustRun(t, address, "create", "A")
	conn, err := nats.Connect(clitest.StatusOf(t, address).Listeners["nats"], nats.Timeout(time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_, err = conn.SubscribeSync(">")
	for _, subject := range []string{"A", "orders.new", "orders.new", "A", "orders.old"} {
		err = errors.Join(err, conn.Publish(subject, nil))
	}
	if err := errors.Join(err, conn.FlushTimeout(time.Minute)); err != nil {
		t.Fatal(err)
	}
	clitest.MustRun(t, address, "pub", "--subject", "orders.new", "text")
	clitest.WaitFor(t, func() bool { return top().Events.Delivered == 6 })
	conn.Close()
	clitest.WaitFor(t, func() bool { return clitest.StatusOf(t, address).Nodes[0].Connections["nats"] == 0 })

	got := top()
	want := api.SubjectTraffic{Published: 4, Counts: api.Counts{Offered: 4, Delivered: 4}}
	if got.Published != 6 || got.Subjects != want || got.Topics[0].Delivered != 2 || got.Topics[0].Offered != 2 {
		t.Errorf("after the subscriber has left: %+v", got)
	}
	rates := ratesOf(api.Top{Nodes: got.Nodes}, got, 2*time.Second)
	if text := rates.text(); !regexp.MustCompile(`2.0 +2.0 +2.0 +0.0 +0 +all that name no topic`).MatchString(text) {
		t.Errorf("no row for subjects in\n%s", text)
	}
}

func TestSingleSampleHasARateForEachOfManyTopics(t *testing.T) {
	needs.Time(t)
	_, address := clitest.StartNode(t, "--nats", "127.0.0.1:0")
	names := make([]string, api.TopLimit+200)
	for i := range names {
		names[i] = fmt.Sprint("t", i)
	}
	clitest.MustRun(t, address, append([]string{"create"}, names...)...)
	conn, err := nats.Connect(clitest.StatusOf(t, address).Listeners["nats"], nats.Timeout(time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	for _, name := range names {
		err = errors.Join(err, conn.Publish(name, nil))
	}
	if err := errors.Join(err, conn.FlushTimeout(time.Minute)); err != nil {
		t.Fatal(err)
	}

	got, _ := clitest.MustRun(t, address, "top", "--once", "--interval", "1ms", "--rows", "5000", "--json")
	if listed := strings.Count(got, `"name":"t`); listed != len(names) || strings.Contains(got, `"published":null`) {
		t.Errorf("%d of %d topics are listed, or a rate is unknown: %.300s", listed, len(names), got)
	}
}

func TestTopicWithAnUnknownRateComesBeforeIdleOnes(t *testing.T) {
	was := api.Top{Truncated: true, Topics: []api.TopicTraffic{{Name: "busy"}, {Name: "idle", Published: 1}}}
	now := api.Top{Topics: []api.TopicTraffic{{Name: "busy", Published: 1}, {Name: "idle", Published: 1}, {Name: "woken", Published: 9}}}
	if got := ratesOf(was, now, time.Minute).Topics; got[0].Name != "busy" || got[1].Name != "woken" {
		t.Errorf("got %+v", got)
	}
}
