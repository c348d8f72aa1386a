package delivery

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"floe/scripts/floetest/virtual"
	"floe/transport/delivery/internal/spool/crashfs"
	"floe/transport/ice/proto"
)

func TestEventThatHasLeftMemoryIsSetAsideWithItsContent(t *testing.T) {
	for name, c := range map[string]struct {
		kind   receiverKind
		giveUp func(*Receiver, *Event) error
	}{
		"for its size": {durableSubscriber, func(r *Receiver, ev *Event) error {
			r.Oversized(ev, 1000)
			return nil
		}},
		"at an exception": {durableSubscriber, func(r *Receiver, ev *Event) error {
			r.Reject(Failure{Class: Unwilling, Err: errors.New("thrown")}, ev)
			return nil
		}},
		"by a queue group": {queueGroup, func(r *Receiver, ev *Event) error {
			return r.TrySetAside([]Refusal{{Event: ev, Cause: errors.New("terminated")}})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			virtual.Test(t, func(t *testing.T) {
				run := startRecordingOperations(t)
				run.crowd()
				sender := run.backlog("a", c.kind, 1, jobBytes)
				sender.setWindow(1)
				held := sender.first()
				if !held.core().IsPlaceholder() {
					t.Fatal("the event in flight is still in memory")
				}

				if err := c.giveUp(sender.r, held); err != nil {
					t.Fatal(err)
				}
				eventually(t, "the event has left the backlog", func() bool { return run.Total().Queued == 0 })

				got, err := os.ReadFile(run.failedPath(t))
				if want := strings.Repeat("x", jobBytes) + "\n"; err != nil || string(got) != want {
					t.Errorf("the file has %d bytes (%v), want the event's operation of %d", len(got), err, len(want))
				}
			})
		})
	}
}

// startRecordingOperations starts a node whose record of a failed event is its operation.
func startRecordingOperations(t *testing.T) *windowRun {
	run := &windowRun{t: t, g: newGroup()}
	config := BudgetConfig{Memory: windowMemory, SpoolDir: t.TempDir(), SpoolBytes: 1 << 30, Sync: time.Second}
	run.Hub = start(t, Config{
		Cluster: run.g, Opener: run, Budget: openBudgetOn(t, config, crashfs.New()),
		Record: func(_ string, _ Recipient, _ time.Time, e proto.Event) []byte {
			return fmt.Appendf(nil, "%s\n", e.Operation)
		},
	})
	run.Resume()
	return run
}

// failedPath returns the only file of failed events.
func (n *windowRun) failedPath(t *testing.T) string {
	files := n.budget.failed.Files()
	if len(files) != 1 {
		t.Fatalf("files of failed events: %v, want one", files)
	}
	return files[0].Path
}
