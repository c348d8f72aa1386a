package nbi

import (
	"context"
	"net/http"
	"slices"
	"strconv"
	"time"

	"floe/fsm"
)

// maxWait is the largest timeout allowed with ?wait=applied.
const maxWait = 60 * time.Second

// parseWait returns how long the request wants to wait for all RMR applications to acknowledge its change. That is 0
// without ?wait=applied, and otherwise the timeout parameter or its default.
func parseWait(r *http.Request, defaultTimeout time.Duration) (time.Duration, error) {
	q := r.URL.Query()
	switch q.Get("wait") {
	case "":
		return 0, nil
	case "applied":
	default:
		return 0, statusErrorf(http.StatusBadRequest, "wait=%s: only wait=applied is known", q.Get("wait"))
	}
	if !q.Has("timeout") {
		return defaultTimeout, nil
	}
	d, err := time.ParseDuration(q.Get("timeout"))
	if err != nil || d <= 0 || d > maxWait {
		return 0, statusErrorf(http.StatusBadRequest, "timeout=%s: a time like 5s is needed, up to %v", q.Get("timeout"), maxWait)
	}
	return d, nil
}

// applied is the JSON response to a committed change.
type applied struct {
	Version uint64   `json:"version"`
	Changed *int     `json:"changed,omitempty"` // number of changed route keys and MEIDs
	Applied *bool    `json:"applied,omitempty"`
	Missing []string `json:"missing,omitempty"` // apps that have not acknowledged the version
}

// respond completes a committed request. The body is empty, as with rtmgr, unless the caller asked to wait.
func (s *Server) respond(w http.ResponseWriter, r *http.Request, status int, wait time.Duration) {
	if wait > 0 {
		s.respondJSON(w, r, status, wait, nil)
		return
	}
	s.good.Add(1)
	setVersion(w, s.config.Cluster.View().TableVersion())
	w.WriteHeader(status)
}

// respondJSON waits for acknowledgements if requested, and responds with a JSON body. The status is 202 if some are
// missing: the change is committed, and those applications get it when they are reachable.
func (s *Server) respondJSON(w http.ResponseWriter, r *http.Request, status int, wait time.Duration, changed *int) {
	s.good.Add(1)
	a := applied{Version: s.config.Cluster.View().TableVersion(), Changed: changed}
	if wait > 0 {
		a.Missing = s.wait(r.Context(), a.Version, wait)
		all := len(a.Missing) == 0
		a.Applied = &all
		if !all {
			status = http.StatusAccepted
		}
	}
	setVersion(w, a.Version)
	writeJSON(w, status, a)
}

// wait blocks until every RMR application has acknowledged version. After a timeout, it returns those that have not.
func (s *Server) wait(ctx context.Context, version uint64, within time.Duration) []string {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	for {
		changed := s.config.Cluster.Changed()
		missing := s.behind(ctx, version)
		if len(missing) == 0 {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return missing
		case <-s.waits.Done():
			return missing
		}
	}
}

// behind returns the applications that lack version, or nil if those are all unreachable and need not return. That holds
// for a replica whose sibling has the version: each rolling deployment leaves such a record until it expires.
func (s *Server) behind(ctx context.Context, version uint64) []string {
	v := s.config.Cluster.View()
	hasVersion := func(a fsm.App) bool { return a.Acked >= version && (a.Acked > 0 || !a.Dialed) }
	isOptional := func(a fsm.App) bool {
		if slices.ContainsFunc(v.Replicas(a.Endpoint()), hasVersion) {
			return true
		}
		return s.config.MayStayAway != nil && s.config.MayStayAway(v, a)
	}

	var names []string
	allOptional := true
	for _, a := range v.Apps {
		if !hasVersion(a) {
			names = append(names, a.Name)
			allOptional = allOptional && isOptional(a)
		}
	}
	if len(names) == 0 || !allOptional || s.config.Unreachable == nil {
		return names
	}

	unreachable := s.config.Unreachable(ctx)
	return slices.DeleteFunc(names, func(name string) bool { return slices.Contains(unreachable, name) })
}

// setVersion sets the ETag header to the table version.
func setVersion(w http.ResponseWriter, version uint64) {
	w.Header().Set("ETag", `"`+strconv.FormatUint(version, 10)+`"`)
}
