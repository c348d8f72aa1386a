package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"floe/cluster/wake"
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
func (s *session) confirmStranding(ctx context.Context, node string) error {
	h, err := s.client.Handover(ctx, node)
	if err != nil || h.State != api.HandoverSilent || h.Remaining == 0 || h.NoSpool {
		return nil // the removal reports its own errors
	}
	s.warn("warning", fmt.Errorf("node %s does not respond, so its removal strands %s (%d durable)",
		node, api.Plural(h.Remaining, "queued event"), h.Durable))
	if isTerminal(s.in) && !s.confirm("Remove it anyway?") {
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
func (s *session) followHandover(ctx context.Context, h *api.Handover,
	poll func(context.Context, string) (api.Handover, error)) {
	if h == nil {
		return
	}
	terminal, begun := writesToTerminal(s.err), time.Now()
	heard, shown := begun, time.Time{}
	pending := func() bool {
		return h.State == api.HandoverRunning || h.State == api.HandoverIdle && time.Since(begun) < handoverStart
	}
	for pending() {
		const progress = "node %s is handing over its queued events: %d moved, %d to go"
		if terminal {
			fprintf(s.err, "\r\x1b[K"+progress, h.Node, h.Moved, h.Remaining)
		} else if time.Since(shown) >= handoverLines {
			fprintf(s.err, progress+"\n", h.Node, h.Moved, h.Remaining)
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
		fprintf(s.err, "\r\x1b[K")
	}
	if h.Moved > 0 {
		fprintf(s.err, "node %s handed %s to %s\n", h.Node, api.Plural(h.Moved, "queued event"), strings.Join(h.To, ", "))
	}
	for _, w := range h.Warnings() {
		s.warn("warning", errors.New(w))
	}
}
