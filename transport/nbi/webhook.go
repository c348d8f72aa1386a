package nbi

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"floe/fsm"
	"floe/routing/derive"
)

// removalEvents are the event types that mean an xApp was removed.
var removalEvents = map[string]bool{"undeployed": true, "deleted": true}

// xappHandle serves appmgr's web hook. A notification lists only the xApps that changed, so the handler fetches
// appmgr's complete list. If the fetch fails, the handler applies only the content of the notification.
func (s *Server) xappHandle(w http.ResponseWriter, r *http.Request) error {
	var b callback
	if err := s.readBody(w, r, &b); err != nil {
		return err
	}
	list, err := parseAnnounced(b.XApps)
	if err != nil {
		return statusErrorf(http.StatusBadRequest, "xApps: %v", err)
	}
	wait, err := parseWait(r, s.config.AppliedWithin)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(r.Context(), s.config.CommitWithin)
	defer cancel()
	if err := s.applyHook(r.WithContext(ctx), list, removalEvents[b.Event] || removalEvents[b.EventType]); err != nil {
		return err
	}
	s.respond(w, r, http.StatusOK, wait)
	return nil
}

// applyHook commits appmgr's list, and then any part of the notification that the list does not cover.
func (s *Server) applyHook(r *http.Request, list []derive.XApp, removed bool) (err error) {
	pulled := s.tryPull(r.Context())
	if !pulled && slices.ContainsFunc(list, func(x derive.XApp) bool { return x.Name == "" }) {
		// Instances are looked up in the local replica, which must be current.
		if _, err := s.config.Cluster.Propose(r.Context(), fsm.Barrier{}, "nbi "+r.RemoteAddr); err != nil {
			return err
		}
	}
	facts := s.config.Cluster.View().Routes.Facts
	var changes []derive.Change
	if removed {
		ctx, cancel := context.WithTimeout(r.Context(), s.config.CommitWithin/4)
		defer cancel()
		// appmgr repeats a notification that failed, so it can arrive after the xApp's next registration.
		changes = undeployment(facts.XApps(), list, func(in derive.Instance) bool {
			listed := pulled && in.Status != unlisted
			return listed && (s.config.Reachable == nil || s.config.Reachable(ctx, in.Endpoint()))
		})
	} else {
		changes = registration(facts, list, pulled)
	}
	if len(changes) > 0 {
		_, err = s.commit(r, changes...)
	}
	return err
}

// registration returns the changes for a deployment notification. If appmgr's list was just committed (pulled), it
// leaves out those that the list has made unnecessary.
func registration(facts *derive.Facts, announced []derive.XApp, pulled bool) (changes []derive.Change) {
	if known := facts.XApps(); !pulled || len(absent(withNames(known, announced), known)) > 0 {
		changes = append(changes, deployment(known, announced))
	}
	for _, x := range announced {
		for _, in := range x.Instances {
			concerns := func(e derive.Exception) bool { return e.Item.Endpoint == in.Endpoint() }
			lacksRoutes := slices.ContainsFunc(facts.Exceptions(), concerns) || slices.Contains(facts.Unreachable(), in.Endpoint())
			if !pulled || lacksRoutes {
				changes = append(changes, derive.Change{Kind: derive.Register, Endpoint: in.Endpoint()})
			}
		}
	}
	return changes
}

// tryPull fetches and commits appmgr's list, and reports whether that succeeded. It uses at most half of the commit
// timeout, to leave time for applying the notification instead.
func (s *Server) tryPull(ctx context.Context) bool {
	if s.config.XApps == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, s.config.CommitWithin/2)
	defer cancel()
	err := s.config.XApps.PullXApps(ctx)
	if err != nil && !errors.Is(err, errNotConfigured) {
		s.log.Warn("cannot fetch the xApp list from appmgr; using the xApps in its notification", "reason", err)
	}
	return err == nil
}

// parseAnnounced decodes the xApps of a notification, given as JSON or as a string that contains JSON. The xApp name
// may be empty, because appmgr omits it when it announces an instance.
func parseAnnounced(raw json.RawMessage) ([]derive.XApp, error) {
	if len(raw) == 0 {
		return nil, errors.New("there are none")
	}
	if raw[0] == '"' {
		var text string
		if err := json.Unmarshal(raw, &text); err != nil {
			return nil, err
		}
		raw = json.RawMessage(text)
	}
	var list []derive.XApp
	if err := decodeArray(raw, &list); err != nil {
		return nil, err
	}
	for i, x := range list {
		if x.Name == "" && len(x.Instances) == 0 {
			return nil, fmt.Errorf("xApp %d has no name", i+1)
		}
	}
	return list, nil
}

// xappList decodes an array of xApps, each of which must have a name.
func xappList(text []byte) ([]derive.XApp, error) {
	var list []derive.XApp
	if err := decodeArray(text, &list); err != nil {
		return nil, err
	}
	for i, x := range list {
		if x.Name == "" {
			return nil, fmt.Errorf("xApp %d has no name", i+1)
		}
	}
	return list, nil
}

// decodeArray decodes a JSON array. Empty input, null and other types are errors.
func decodeArray(text []byte, into any) error {
	text = bytes.TrimSpace(text)
	if len(text) == 0 || text[0] != '[' {
		return errors.New("it is not a JSON array")
	}
	if err := checkItems(text); err != nil {
		return err
	}
	return json.Unmarshal(text, into)
}
