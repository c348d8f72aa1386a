package member

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"floe/cluster/wake"
	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/transport/http/api"
)

const (
	handoverPoll = 200 * time.Millisecond
	// handoverLines is the time between two lines of progress if stderr is not a terminal.
	handoverLines = 2 * time.Second
	// handoverSilence is how long polls may fail, and handoverStart how long a removed node may take to begin.
	handoverSilence = 5 * time.Second
	handoverStart   = 20 * time.Second
)

// confirmStranding warns if a node that is down holds events, and asks on a terminal whether to remove it anyway.
func confirmStranding(ctx context.Context, s *command.Session, node string) error {
	h, err := s.Client.Handover(ctx, node)
	onlyInMemory := h.NoSpool && h.Durable == 0
	if err != nil || h.State != api.HandoverSilent || h.Remaining == 0 || onlyInMemory {
		return nil // the removal reports its own errors
	}
	s.Warn("warning", fmt.Errorf("node %s does not respond, so its removal strands %s (%d durable)",
		node, api.Plural(h.Remaining, "queued event"), h.Durable))
	if console.IsTerminal(s.In) && !s.Confirm("Remove it anyway?") {
		return errors.New("nothing was changed; start the node first, so that it can hand over")
	}
	return nil
}

// strandsDurable reports whether durable events remain, other than those that arrived after a complete hand-over.
func strandsDurable(h *api.Handover) bool {
	complete := h.State == api.HandoverFinished && !h.Failed
	return h.Durable > 0 && !complete
}

// hasReport is false for the response of a member that knows nothing about a node, which does not prove that no event remains.
func hasReport(h api.Handover) bool { return h.State != api.HandoverSilent || h.Remaining+h.Moved > 0 }

// followHandover shows the progress of a former member's hand-over on stderr, and updates h until it has ended. h may
// be nil. The node is out of the cluster already, so nothing here fails the command.
func followHandover(ctx context.Context, s *command.Session, h *api.Handover,
	poll func(context.Context, string) (api.Handover, error)) {
	if h == nil {
		return
	}
	terminal, begun := console.WritesToTerminal(s.Err), time.Now()
	heard, shown := begun, time.Time{}
	pending := func() bool {
		return h.State == api.HandoverRunning || h.State == api.HandoverIdle && time.Since(begun) < handoverStart
	}
	for pending() {
		const progress = "node %s is handing over its queued events: %d moved, %d to go"
		if terminal {
			console.Fprintf(s.Err, "\r\x1b[K"+progress, h.Node, h.Moved, h.Remaining)
		} else if time.Since(shown) >= handoverLines {
			console.Fprintf(s.Err, progress+"\n", h.Node, h.Moved, h.Remaining)
			shown = time.Now()
		}
		if !wake.After(ctx, handoverPoll) {
			break
		}
		if latest, err := poll(ctx, h.Node); err == nil && hasReport(latest) {
			*h, heard = latest, time.Now()
		} else if time.Since(heard) > handoverSilence {
			h.State = api.HandoverSilent
		}
	}
	if terminal {
		console.Fprintf(s.Err, "\r\x1b[K")
	}
	if h.Moved > 0 {
		console.Fprintf(s.Err, "node %s handed %s to %s\n", h.Node, api.Plural(h.Moved, "queued event"), strings.Join(h.To, ", "))
	}
	for _, w := range h.Warnings() {
		s.Warn("warning", errors.New(w))
	}
}
