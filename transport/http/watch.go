package http

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"

	"floe/fsm"
	"floe/topics/access"
	"floe/transport/http/api"
	"floe/transport/standing"
)

// watch streams the changes after an index, in order, as server-sent events: "change", "progress" when idle, and "gap"
// if changes are no longer retained. Each event's id is its index, so a client can resume on any node with
// Last-Event-ID.
func (s *historyService) watch(w http.ResponseWriter, r *http.Request) error {
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout(r))
	defer cancel()
	ctx, err := s.replica.pinStaleView(ctx, w, r)
	if err != nil {
		return err
	}
	from, err := s.watchFrom(ctx, r)
	if err != nil {
		return err
	}
	w.Header().Set("Cache-Control", "no-store")
	s.streams.writeLines(w, r, eventsType, func(ctx context.Context, lines *lineWriter) {
		s.follow(ctx, r, &eventWriter{lines, w}, from)
	})
	return nil
}

// watchFrom returns the index after which the watch starts, by default the current one. It rejects a future index,
// which must have come from another cluster.
func (s *historyService) watchFrom(ctx context.Context, r *http.Request) (uint64, error) {
	q := r.URL.Query()
	text, named := q.Get("from"), q.Has("from")
	if last := r.Header.Get("Last-Event-ID"); last != "" {
		text, named = last, true
	}
	v := s.replica.View()
	if err := cmp.Or(s.replica.requireState(v), s.checkStanding(r)); err != nil {
		return 0, err
	}
	if !named {
		v, err := s.replica.view(ctx)
		if err != nil {
			return 0, err
		}
		return v.Index, nil
	}
	from, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return 0, errorf(api.BadRequest, "cannot watch from %q, which is not an index", text)
	}
	if from == 0 {
		return v.History.Floor(), nil // start at the oldest retained change
	}
	if from > v.Index && !stale(r) {
		if v, err = s.replica.Read(ctx); err != nil {
			return 0, err
		}
	}
	if from > v.Index {
		return 0, errorf(api.BadRequest, "cannot watch from index %d: the current index is %d in cluster %s",
			from, v.Index, v.ClusterID)
	}
	return from, nil
}

// checkStanding fails on a node that learns of no further change, unless the client asks for its replica.
func (s *historyService) checkStanding(r *http.Request) error {
	if stale(r) {
		return s.replica.checkLocalRead(r.Context())
	}
	return s.replica.check(standing.Stream)
}

// unreadyLimit is how long a watch stays on a node that is not ready. It outlasts an election.
const unreadyLimit = 8 * time.Second

// unreadyClock measures for how long one watch has seen its node not ready. Each watch has its own, so that a client
// that finds no ready node reconnects only once in each unreadyLimit.
type unreadyClock struct{ since time.Time }

// check fails once the node has not been ready for unreadyLimit. It may be cut off from changes that other nodes have.
func (c *unreadyClock) check(node localNode) error {
	reason := node.Ready()
	switch {
	case reason == nil:
		c.since = time.Time{}
	case c.since.IsZero():
		c.since = time.Now()
	case time.Since(c.since) >= unreadyLimit:
		return errorf(api.NotReady, "node %s has not been ready for %v: %v", node.ID(), unreadyLimit, reason)
	}
	return nil
}

// follow sends the changes after index at, until the client disconnects or loses access, the node is removed or joins
// another cluster, or the server shuts down. Unless the watch is stale, it also ends if the node stays not ready.
func (s *historyService) follow(ctx context.Context, r *http.Request, out *eventWriter, at uint64) {
	clusterID := s.replica.View().ClusterID
	if err := out.progress(s.replica.node.ID(), at); err != nil {
		return
	}
	idle := time.NewTimer(heartbeat)
	defer idle.Stop()
	var unready unreadyClock
	for {
		changed, standingChanged := s.replica.Changed(), s.replica.standing.Changed()
		v := s.replica.View()
		if v.ClusterID != clusterID {
			_ = out.event("error", at, errorf(api.NotReady, "this node joined another cluster")) // best effort
			return
		}
		permissions, err := s.streams.access.recheck(r)
		if err != nil {
			_ = out.event("error", at, wireError(err)) // best effort
			return
		}
		next, err := out.changes(v, permissions, at)
		if err != nil {
			return
		}
		err = s.checkStanding(r)
		if err == nil && !stale(r) {
			err = unready.check(s.replica.node)
		}
		if err != nil {
			_ = out.event("error", next, wireError(err)) // best effort
			return
		}
		if next != at && permissions == nil { // hidden changes send nothing, and must not suppress the heartbeat
			idle.Reset(heartbeat)
		}
		at = next
		select {
		case <-changed:
		case <-standingChanged:
		case <-ctx.Done():
			return
		case <-idle.C: // all changes up to v.Index were sent; later ones follow in the next iteration
			at = max(at, v.Index)
			if err := out.progress(s.replica.node.ID(), at); err != nil {
				return
			}
			idle.Reset(heartbeat)
		}
	}
}

// eventWriter writes server-sent events.
type eventWriter struct {
	*lineWriter
	to io.Writer
}

// changes sends the changes after index at that p may see, and returns the index up to which all have been sent.
func (w *eventWriter) changes(v *fsm.View, p *access.Permissions, at uint64) (uint64, error) {
	if v.Index <= at {
		return at, nil
	}
	changes, complete := v.History.After(at)
	if !complete {
		gap := api.Gap{From: at, Floor: v.History.Floor(), Index: v.Index,
			Message: fmt.Sprintf("the history no longer has the changes after index %d up to %d: read graph and routes again, as of index %d or later", at, v.History.Floor(), v.Index)}
		return v.Index, w.event("gap", v.Index, gap)
	}
	owners := newPastOwners(v)
	for _, c := range changes {
		if visible := v.VisibleChange(p, c); visible != nil {
			if err := w.event("change", c.Index, toRecord(v, owners, visible)); err != nil {
				return at, err
			}
		}
		at = c.Index
	}
	return at, nil
}

func (w *eventWriter) progress(node string, at uint64) error {
	return w.event("progress", at, api.Progress{Index: at, Node: node})
}

// event sends and flushes one event. A client that reads nothing for bodyTimeout is disconnected.
func (w *eventWriter) event(name string, id uint64, data any) error {
	b, err := json.Marshal(data)
	if err != nil {
		return err
	}
	w.setDeadline()
	if _, err := fmt.Fprintf(w.to, "event: %s\nid: %d\ndata: %s\n\n", name, id, b); err != nil {
		return err
	}
	return w.control.Flush()
}
