// Package workload implements the clients of a failure run. They send requests through all nodes concurrently and
// record the outcomes in a history. The seed determines their choices, but not their timing. Start reading at [Graph],
// and at recordOutcome in client.go.
package workload

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"time"

	"floe/scripts/suite/history"
	"floe/transport/http/api"
)

// Patience is the clients' request timeout.
const Patience = 5 * time.Second

// stream returns the random source of one client.
func stream(seed uint64, number int) *rand.Rand {
	return rand.New(rand.NewPCG(seed, uint64(number)))
}

// pace calls f once every interval until ctx is done. A call that takes longer delays the next one.
func pace(ctx context.Context, every time.Duration, f func()) {
	tick := time.NewTicker(every)
	defer tick.Stop()
	for ctx.Err() == nil {
		f()
		select {
		case <-ctx.Done():
		case <-tick.C:
		}
	}
}

// slowed stretches an interval in clusters of more than five nodes. This keeps the total traffic at the level of five
// nodes, which two cores can handle.
func slowed(every time.Duration, nodes []Node) time.Duration {
	return every * time.Duration(max(25, len(nodes)*len(nodes))) / 25
}

// paceFor returns the interval at which batches of messages make up a rate per second, or fallback if rate is 0.
func paceFor(rate, batch int, fallback time.Duration) time.Duration {
	if rate == 0 {
		return fallback
	}
	return time.Duration(batch) * time.Second / time.Duration(rate)
}

// settle waits until complete reports that no message is missing, for at most Patience.
func settle(ctx context.Context, complete func() bool) {
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()
	for ctx.Err() == nil && !complete() {
		sleep(ctx, 500*time.Millisecond)
	}
}

// padding makes one message in largeEvery larger than the buffers of 64 KiB, so that it takes several reads and writes.
var padding = strings.Repeat(" 123456789", 7000)

const largeEvery = 251

// padded returns the payload that carries the text of the message with this number.
func padded(text string, seq uint64) string {
	if seq%largeEvery == 20 { // early, because the numbers restart with each connection
		return text + padding
	}
	return text
}

// create makes a topic and records the operation.
func create(log *history.Log, process string, n Node, name string) bool {
	c := newClient(n)
	defer c.Close()
	p := log.Invoke(process, n.Name, "create", name, nil)
	t, err := c.Create(uncancelled, name)
	return recordOutcome(p, "create", &history.Value{ID: t.ID}, err)
}

// refused maps each operation to the error that reveals the state it found. Such an error is recorded as a result.
var refused = map[string]api.Kind{
	"create": api.TopicExists, "destroy": api.NoSuchTopic, "link": api.LinkExists, "unlink": api.NoSuchLink,
}

// recordOutcome records the outcome of a change, and reports whether the change succeeded.
func recordOutcome(p *history.Pending, function string, seen *history.Value, err error) (done bool) {
	switch kind := kindOf(err); {
	case err == nil:
		p.OK(seen)
		return true
	case kind != "" && kind == refused[function]:
		p.OK(&history.Value{Refused: true})
	case outcomeUnknown(kind):
		p.Info(string(kind) + ": " + err.Error())
	default:
		p.Fail(string(kind) + ": " + err.Error())
	}
	return false
}

// kindOf returns the kind of an API error, or "" for any other error.
func kindOf(err error) api.Kind {
	var e *api.Error
	if errors.As(err, &e) {
		return e.Kind
	}
	return ""
}

// outcomeUnknown reports whether a change that failed with this kind of error may have taken effect. That includes
// every error that is not a response from floe.
func outcomeUnknown(kind api.Kind) bool {
	return kind == "" || kind == api.UnknownOutcome || kind == api.Internal
}
