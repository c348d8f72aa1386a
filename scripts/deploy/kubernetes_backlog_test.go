package deploy

import (
	"fmt"
	"io"
	"slices"
	"testing"
)

// backlog is a durable topic whose Ice subscriber does not accept events yet.
type backlog struct {
	stream     *iceStream
	subscriber io.Writer
}

// queueEvents starts a publisher at each of the pods, and waits until each pod holds 100 events. The publishers continue
// until the test ends, at another pod if theirs stops.
func (n *namespace) queueEvents(pods ...string) backlog {
	n.t.Helper()
	const numbersPerPod = 1_000_000
	clients := n.iceClients("durable-" + randomName())
	n.mustFloe("floe-0", "create", clients.topic)
	n.mustFloe("floe-0", "policy", "set", clients.topic, "--durable")
	b := backlog{stream: newIceStream()}
	b.subscriber = b.stream.start(n.t, clients, "subscribe", "--hold", "--qos", "retryCount=-1",
		"--endpoints", clients.subscriberEndpoint())
	for i, pod := range pods {
		clients.endpoints = n.podEndpoint(pod)
		b.stream.start(n.t, clients, "publish", "--count", "0", "--rate", "10", "--keep-going", "--each",
			"--seq-start", fmt.Sprint(i*numbersPerPod))
	}
	for i, pod := range pods {
		eventually(n.t, func() error {
			if !slices.Contains(b.acknowledged(), i*numbersPerPod+100) {
				return fmt.Errorf("%s has not acknowledged 100 events", pod)
			}
			return nil
		})
	}
	return b
}

func (b backlog) acknowledged() []int {
	b.stream.mu.Lock()
	defer b.stream.mu.Unlock()
	return slices.Clone(b.stream.acked)
}

// receiveAll lets the subscriber accept events, and waits until it has all that were acknowledged before the call.
func (b backlog) receiveAll(t *testing.T) {
	t.Helper()
	missing := b.acknowledged()
	total := len(missing)
	_, err := io.WriteString(b.subscriber, "activate\n")
	must(t, err)
	eventually(t, func() error {
		b.stream.mu.Lock()
		defer b.stream.mu.Unlock()
		missing = slices.DeleteFunc(missing, func(number int) bool { return b.stream.received[number] })
		if len(missing) > 0 {
			return fmt.Errorf("%d of %d durable events are missing, first %v", len(missing), total, missing[:min(20, len(missing))])
		}
		return nil
	})
	t.Logf("all %d durable events arrived", total)
}
