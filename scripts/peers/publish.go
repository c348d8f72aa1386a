package peers

import (
	"fmt"
	"testing"
	"time"
)

// Publisher is a running publisher.
type Publisher struct{ *Process }

// Published holds the final statistics of a publisher.
type Published struct {
	// Count is the number of attempts. Acked counts the events that got a reply (twoway) or were written (other modes).
	Count, Acked, Errors int
	// Took is the time from the first event to the last.
	Took time.Duration
}

// StartPublisher starts a publisher and waits until it has found its topic. args are passed to "icepeer publish" or its
// equivalent in the given language, for example "--count", "3", "--cost", "0,1,2".
func StartPublisher(t testing.TB, s Service, l Language, topic string, args ...string) *Publisher {
	t.Helper()
	path, all := command(t, l, "publish", s)
	all = append(all, "--topic", topic)
	if l == CPP {
		all = append(all, "--until-eof")
	}
	p := &Publisher{start(t, path, append(all, args...)...)}
	p.WaitLine("ready")
	return p
}

// Result waits for the publisher to exit and returns its statistics.
func (p *Publisher) Result() Published {
	p.t.Helper()
	f := fields("published " + p.WaitLine("published"))
	p.Wait()
	return Published{
		Count: int(f["published"]), Acked: int(f["acked"]), Errors: int(f["errors"]),
		Took: time.Duration(f["seconds"] * float64(time.Second)),
	}
}

// Publish runs a publisher to completion. Any error fails the test.
func Publish(t testing.TB, s Service, l Language, topic string, args ...string) Published {
	t.Helper()
	p := StartPublisher(t, s, l, topic, args...)
	got := p.Result()
	if got.Errors > 0 || p.Wait() != 0 {
		t.Fatalf("publish on %q: %+v; output:\n%s", topic, got, p.tail())
	}
	return got
}

// ChangeAndPublish runs a Python client that changes the graph at one node and at once publishes through another, for
// each pair of nodes. It returns the events that did not obey their change, and the duration of the slowest change.
func ChangeAndPublish(t testing.TB, nodes ...Service) (wrong []string, slowest time.Duration) {
	t.Helper()
	args := []string{script(t, "py", "changes.py")}
	for _, n := range nodes {
		args = append(args, n.Manager)
	}
	p := start(t, must(t, python), args...)
	var checks, count, ms int
	if _, err := fmt.Sscan(p.WaitLine("summary"), &checks, &count, &ms); err != nil || checks == 0 {
		t.Fatalf("changes.py printed %q: %v", p.Lines(), err)
	}
	return p.Lines()[:count], time.Duration(ms) * time.Millisecond
}
