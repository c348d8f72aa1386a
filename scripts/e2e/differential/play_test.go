package differential

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"floe/scripts/peers"
)

// play runs a scenario on a server, and returns the outcome for each topic.
func play(t *testing.T, s scenario, on server) []outcome {
	subscriber := start(t, s, on)
	defer subscriber.Kill()

	s.phases[0].pass(subscriber)
	for _, topic := range s.topics {
		on.publish(t, topic, topic.burst, topic.late)
	}
	s.phases[1].pass(subscriber)
	subscriber.Behave("ok")
	awaitEvents(subscriber, s.topics, costLevels, on.timeout/4)

	// A server may notice a lost connection only at the next event.
	for _, topic := range s.topics {
		on.publish(t, topic, topic.burst+topic.late, costLevels)
	}
	events := awaitEvents(subscriber, s.topics, 0, on.timeout*3/2)
	if subscriber.Ended() {
		t.Fatal("the subscriber has exited")
	}
	var outcomes []outcome
	for _, topic := range s.topics {
		outcomes = append(outcomes, outcome{events: events[topic.name], removed: !on.hasSubscriber(t, topic)})
	}
	return outcomes
}

// start creates the topics and the subscriber, and publishes the bursts.
func start(t *testing.T, s scenario, on server) *peers.Subscriber {
	on.starting.Lock()
	defer on.starting.Unlock()
	for _, topic := range s.topics {
		on.create(t, topic)
	}
	subscriber := subscribe(t, s, on)
	for _, topic := range s.topics {
		on.publish(t, topic, 0, topic.burst)
	}
	return subscriber
}

func subscribe(t *testing.T, s scenario, on server) *peers.Subscriber {
	var names, modes []string
	for _, topic := range s.topics {
		names = append(names, topic.name)
		modes = append(modes, topic.mode)
	}
	// The server remembers the subscribers of finished cases, so a port must not be used again.
	endpoint := fmt.Sprintf("%s -h 127.0.0.1 -p %d", s.transport, peers.FreePort(t, "127.0.0.1"))
	return peers.Subscribe(t, on.Service, peers.CPP, strings.Join(names, ","),
		"--Ice.Config="+on.subscriberConfig,
		"--identity", fmt.Sprint("s", s.seed),
		"--mode", strings.Join(modes, ","),
		"--endpoints", endpoint,
		"--threads", fmt.Sprint(s.threads),
		"--qos", fmt.Sprint("retryCount=", s.retryCount),
		"--behaviour", fmt.Sprint("slow:", s.work.Milliseconds()))
}

// pass lets the phase go by. Its times are inputs of the case, so there is no condition to wait for.
func (p phase) pass(subscriber *peers.Subscriber) {
	time.Sleep(p.length)
	if p.pause > 0 {
		subscriber.Signal(syscall.SIGSTOP)
		time.Sleep(p.pause)
		subscriber.Signal(syscall.SIGCONT)
	}
}

// awaitEvents waits until the subscriber has all events but the unpublished last ones of each topic, or until no event
// has come for the time quiet. It returns the numbers of the events by topic.
func awaitEvents(subscriber *peers.Subscriber, topics []topic, unpublished int, quiet time.Duration) map[string][]int {
	for {
		printed := len(subscriber.Lines())
		events := map[string][]int{}
		for _, e := range subscriber.Events() {
			if e.Ours { // a damaged event counts as lost
				events[e.Topic] = append(events[e.Topic], e.Seq)
			}
		}
		missing := 0
		for _, topic := range topics {
			missing += countAbsent(topic.expected(topic.total()-unpublished), events[topic.name])
		}
		if missing == 0 {
			return events
		}
		more := awaitMoreLines(subscriber, printed, quiet)
		if !more {
			return events
		}
	}
}

// awaitMoreLines reports whether the subscriber printed more within the limit. It counts polls instead of reading the
// clock, so that a stall of the machine does not use up the limit.
func awaitMoreLines(subscriber *peers.Subscriber, printed int, limit time.Duration) bool {
	polls := time.Tick(time.Second)
	for range limit / time.Second {
		<-polls
		if len(subscriber.Lines()) > printed {
			return true
		}
	}
	return false
}
