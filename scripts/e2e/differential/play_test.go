package differential

import (
	"fmt"
	"path/filepath"
	"strconv"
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
	subscriber.Send("full speed")
	awaitEvents(subscriber, s, costLevels, on.timeout/4)

	// A server may notice a lost connection only at the next event.
	for _, topic := range s.topics {
		on.publish(t, topic, topic.burst+topic.late, costLevels)
	}
	events := awaitEvents(subscriber, s, 0, on.timeout*3/2)
	if subscriber.Ended() {
		t.Fatalf("the subscriber has exited with code %d", subscriber.Wait())
	}
	var outcomes []outcome
	for _, topic := range s.topics {
		outcomes = append(outcomes, outcome{events: events[topic.name], removed: !on.hasSubscriber(t, topic)})
	}
	return outcomes
}

// start creates the topics and the subscriber, and publishes the bursts.
func start(t *testing.T, s scenario, on server) *peers.Process {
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

func subscribe(t *testing.T, s scenario, on server) *peers.Process {
	// The server remembers the subscribers of finished cases, so a port must not be used again.
	endpoint := fmt.Sprintf("%s -h 127.0.0.1 -p %d", s.transport, peers.FreePort(t, "127.0.0.1"))
	args := []string{"subscriber.py",
		"--config", on.subscriberConfig,
		"--manager", on.nodes[0].Manager,
		"--endpoint", endpoint,
		"--threads", fmt.Sprint(s.threads),
		"--retry-count", fmt.Sprint(s.retryCount),
		"--work", fmt.Sprint(s.work.Seconds()),
	}
	if s.asynchronous {
		args = append(args, "--asynchronous")
	}
	if s.long.work > 0 {
		event := fmt.Sprint(s.topics[0].name, " ", s.long.number)
		args = append(args, "--long-event", event, "--long-work", fmt.Sprint(s.long.work.Seconds()))
	}
	for _, topic := range s.topics {
		args = append(args, topic.name+"="+topic.mode)
	}
	subscriber := peers.Server(t, python(t), args...)
	subscriber.WaitLine("ready")
	return subscriber
}

// python returns an interpreter with the version of Ice under test.
func python(t *testing.T) string {
	if *ice38 != "" {
		return filepath.Join(*ice38, "bin", "python3")
	}
	return peers.PythonWithIce(t)
}

// pass lets the phase go by. Its times are inputs of the case, so there is no condition to wait for.
func (p phase) pass(subscriber *peers.Process) {
	time.Sleep(p.length)
	if p.pause > 0 {
		subscriber.Signal(syscall.SIGSTOP)
		time.Sleep(p.pause)
		subscriber.Signal(syscall.SIGCONT)
	}
}

// awaitEvents waits until the subscriber has finished its long event and has all events but the unpublished last ones
// of each topic, or until it has been idle for the time quiet. It returns the numbers of the events by topic.
func awaitEvents(subscriber *peers.Process, s scenario, unpublished int, quiet time.Duration) map[string][]int {
	events := map[string][]int{}
	finished := s.long.work == 0
	printed := 0
	for {
		for _, line := range subscriber.Lines()[printed:] {
			printed++
			words := strings.Fields(line)
			switch words[0] {
			case "finished":
				finished = true
			case "event":
				number, _ := strconv.Atoi(words[2])
				events[words[1]] = append(events[words[1]], number)
			}
		}
		missing := 0
		for _, topic := range s.topics {
			missing += countAbsent(topic.expected(topic.total()-unpublished), events[topic.name])
		}
		if missing == 0 && finished {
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
func awaitMoreLines(subscriber *peers.Process, printed int, limit time.Duration) bool {
	polls := time.Tick(time.Second)
	for range limit / time.Second {
		<-polls
		if len(subscriber.Lines()) > printed {
			return true
		}
	}
	return false
}
