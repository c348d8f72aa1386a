package cluster

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"floe/cluster/internal/rpc"
	"floe/fsm"
	"floe/scripts/floetest/virtual"
)

// busyGatherer returns a gatherer that has enough commands in flight to gather. Its leader takes a second for each
// call, rejects any call that has the command "bad", and reports the commands of each call on the channel.
func busyGatherer() (*gatherer, <-chan []string) {
	calls := make(chan []string, 100)
	return &gatherer{inFlight: gatherFrom, submit: func(ctx context.Context, _ string, g convoy) ([]fsm.Result, error) {
		var names []string
		var results []fsm.Result
		for _, e := range g {
			names, results = append(names, string(e.data)), append(results, fsm.Result{Count: len(e.data)})
		}
		calls <- names
		if slices.Contains(names, "bad") {
			return nil, rpc.Refuse(rpc.CodeInvalid, "bad")
		}
		select {
		case <-time.After(time.Second):
			return results, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}}, calls
}

// sendInBackground sends a command, and returns its error and a function that cancels it.
func sendInBackground(t *testing.T, g *gatherer, name string, timeout time.Duration) (<-chan error, func()) {
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	done := make(chan error, 1)
	go func() {
		results, err := g.send(ctx, "leader", &entry{data: []byte(name)})
		if err == nil && (len(results) != 1 || results[0].Count != len(name)) {
			t.Errorf("%s got the results %v", name, results)
		}
		done <- err
	}()
	time.Sleep(time.Microsecond) // in virtual time, until the goroutine blocks
	return done, cancel
}

func TestCancellationAffectsOnlyItsOwnCommand(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g, calls := busyGatherer()
		start := time.Now()
		early, cancelEarly := sendInBackground(t, g, "a", time.Minute)
		late, cancelLate := sendInBackground(t, g, "bb", time.Minute)
		kept, _ := sendInBackground(t, g, "ccc", time.Minute)
		cancelEarly()
		if err := <-early; !rpc.NotSent(err) || !errors.Is(err, context.Canceled) {
			t.Errorf("cancelled while waiting: %v, want not sent", err)
		}
		if sent := <-calls; !slices.Equal(sent, []string{"bb", "ccc"}) || time.Since(start) != maxHold {
			t.Errorf("sent %v after %v", sent, time.Since(start))
		}
		cancelLate()
		if err := <-late; rpc.CodeOf(err) != rpc.CodeUnknown {
			t.Errorf("cancelled in flight: %v, want an unknown outcome", err)
		}
		if err := <-kept; err != nil {
			t.Error(err)
		}
	})
}

func TestCommandWithAnotherDeadlineIsSentAlone(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g, calls := busyGatherer()
		short, _ := sendInBackground(t, g, "a", 700*time.Millisecond)
		long, _ := sendInBackground(t, g, "bb", time.Minute)
		if sent := <-calls; !slices.Equal(sent, []string{"bb"}) {
			t.Errorf("sent %v first", sent)
		}
		if short, long := <-short, <-long; short == nil || long != nil {
			t.Errorf("short deadline: %v; long deadline: %v", short, long)
		}
	})
}

func TestRejectedCommandDoesNotFailItsConvoy(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g, _ := busyGatherer()
		bad, _ := sendInBackground(t, g, "bad", time.Minute)
		good, _ := sendInBackground(t, g, "good", time.Minute)
		if bad, good := <-bad, <-good; rpc.CodeOf(bad) != rpc.CodeInvalid || good != nil {
			t.Errorf("bad: %v; good: %v", bad, good)
		}
	})
}

func FuzzDecodeConvoy(f *testing.F) {
	data, err := fsm.Command{Request: fsm.RequestID{2}, After: fsm.RequestID{1}, Op: fsm.CreateTopic{Name: "A"}}.Encode()
	if err != nil {
		f.Fatal(err)
	}
	for size := range 4 {
		b := slices.Repeat(convoy{{data: data}}, size).encode()
		if g, err := decodeConvoy(b); len(g) != size || (err == nil) != (size > 0) {
			f.Fatalf("a convoy of %d decodes as %d commands: %v", size, len(g), err)
		}
		f.Add(b)
		f.Add(b[:len(b)-1])
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if g, err := decodeConvoy(b); err == nil && !bytes.Equal(g.encode(), b) {
			t.Fatalf("%x encodes as %x", b, g.encode())
		}
	})
}
