package deploy

import (
	"bufio"
	"fmt"
	"io"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"floe/scripts/peers"
)

const (
	// eventsPerSecond is the rate at which an iceStream publishes.
	eventsPerSecond = 20
	// crashLoss is how many acknowledged events a crash may cost: those that the node had not yet delivered.
	crashLoss = 2 * eventsPerSecond
)

// iceClients describes where the clients of an iceStream run.
type iceClients struct {
	// topic must exist.
	topic string
	// endpoints are those of the topic manager, such as "tcp -h floe1 -p 10000".
	endpoints string
	// subscriberHost is the address at which the subscriber listens and the nodes reach it.
	subscriberHost string
	// command prepares a client, whose role is "publish" or "subscribe". The client exits when its stdin is closed. If
	// command is nil, the clients run beside the test.
	command func(role string, argv []string) *exec.Cmd
}

func (c iceClients) subscriberEndpoint() string { return fmt.Sprintf("tcp -h %q", c.subscriberHost) }

// iceStream is a stock Ice publisher and subscriber that keep their first proxies until the test ends.
type iceStream struct {
	mu sync.Mutex
	// proxies holds what each role printed once it was ready.
	proxies map[string]string
	// last holds the last output of each role that was not an event or an acknowledgement.
	last map[string]string
	// acked holds the numbers of the events that were acknowledged since the previous check, in order.
	acked    []int
	received map[int]bool
	// newest is the highest number that the publisher has reported, and newestReceived the highest that has arrived.
	newest, newestReceived int
	// failed and longestPause cover the time since the previous check.
	failed       int
	longestPause time.Duration
	lastArrival  time.Time
}

func newIceStream() *iceStream {
	return &iceStream{proxies: map[string]string{}, last: map[string]string{}, received: map[int]bool{}}
}

func startIceStream(t *testing.T, c iceClients) *iceStream {
	t.Helper()
	return startIceStreamBetween(t, c, c)
}

// startIceStreamBetween is startIceStream for the two ends of a link.
func startIceStreamBetween(t *testing.T, from, to iceClients) *iceStream {
	t.Helper()
	s := newIceStream()
	s.start(t, to, "subscribe", "--qos", "retryCount=-1", "--endpoints", to.subscriberEndpoint())
	s.start(t, from, "publish", "--count", "0", "--rate", strconv.Itoa(eventsPerSecond), "--keep-going", "--each")
	return s
}

// start starts a client, and returns its stdin.
func (s *iceStream) start(t *testing.T, c iceClients, role string, args ...string) io.WriteCloser {
	t.Helper()
	argv := append([]string{
		peers.Program(t), role, "--manager", "IceStorm/TopicManager:" + c.endpoints, "--topic", c.topic, "--until-eof",
		// Without these, Ice waits a minute or more for a machine that has vanished.
		"--Ice.Override.ConnectTimeout=5000", "--Ice.ACM.Client.Timeout=10", "--Ice.ACM.Client.Close=2",
	}, args...)
	cmd := exec.Command(argv[0], argv[1:]...)
	if c.command != nil {
		cmd = c.command(role, argv)
	}
	stdin, err := cmd.StdinPipe()
	must(t, err)
	stdout, err := cmd.StdoutPipe()
	must(t, err)
	cmd.Stderr = cmd.Stdout
	must(t, cmd.Start())
	var reading sync.WaitGroup
	reading.Go(func() {
		for lines := bufio.NewScanner(stdout); lines.Scan(); {
			s.record(role, lines.Text())
		}
	})
	t.Cleanup(func() {
		stdin.Close()
		defer time.AfterFunc(30*time.Second, func() { _ = cmd.Process.Kill() }).Stop()
		reading.Wait()
		_ = cmd.Wait() // the publisher exits with 1 if any call failed
	})
	eventually(t, func() error {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.proxies[role] == "" {
			return fmt.Errorf("icepeer %s is not ready: %s", role, s.last[role])
		}
		return nil
	})
	return stdin
}

// record takes one line of icepeer's output.
func (s *iceStream) record(role, line string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var number int
	var skip string
	scan := func(format string, into ...any) bool {
		_, err := fmt.Sscanf(line, format, into...)
		return err == nil
	}
	switch {
	case scan("ok %d", &number):
		s.acked, s.newest = append(s.acked, number), number
	case scan("err %d", &number):
		s.failed++
		s.newest, s.last[role] = number, line
	case scan("event %s %s %s %s %s %s %d", &skip, &skip, &skip, &skip, &skip, &skip, &number):
		if !s.lastArrival.IsZero() {
			s.longestPause = max(s.longestPause, time.Since(s.lastArrival))
		}
		s.received[number], s.newestReceived, s.lastArrival = true, max(s.newestReceived, number), time.Now()
	case strings.HasPrefix(line, "ready "):
		s.proxies[role] = strings.TrimPrefix(line, "ready ")
	case strings.HasPrefix(line, "command terminated"): // kubectl's line follows the client's error
		s.last[role] += "; " + line
	default:
		s.last[role] = line
	}
}

// publisherProxy returns the proxy that floe gave the publisher.
func (s *iceStream) publisherProxy() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.proxies["publish"]
}

// forget exempts the events so far from the next check, after a time in which the subscription did not exist.
func (s *iceStream) forget() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.acked = nil
}

// check waits until an event that was published after the call has arrived, and until at most mayLose of the events
// that were acknowledged since the previous check are missing. It logs the counts. Events are not replicated, so a node
// that crashes loses those that it has acknowledged but not yet delivered; any other step should lose none.
func (s *iceStream) check(t *testing.T, step string, mayLose int) {
	t.Helper()
	s.mu.Lock()
	before := s.newest
	s.mu.Unlock()
	eventually(t, func() error {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.newestReceived <= before+1 {
			return fmt.Errorf("%s: no event after number %d has arrived; last output: %q", step, before, s.last)
		}
		due, lost := 0, 0 // later events than the newest received are still in flight
		for ; due < len(s.acked) && s.acked[due] <= s.newestReceived; due++ {
			if !s.received[s.acked[due]] {
				lost++
			}
		}
		if lost > mayLose {
			return fmt.Errorf("%s: %d of %d acknowledged events are lost, want at most %d", step, lost, due, mayLose)
		}
		t.Logf("%s: %d events acknowledged, %d lost, %d calls failed, longest pause %.1f s",
			step, due, lost, s.failed, s.longestPause.Seconds())
		s.acked, s.failed, s.longestPause = s.acked[due:], 0, 0
		return nil
	})
}
