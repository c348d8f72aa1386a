package nbi

import (
	"net/http"
	"strings"
	"time"

	"floe/fsm"
)

// health always responds with 200. The body says whether the node is ready.
func (s *Server) health(w http.ResponseWriter, _ *http.Request) error {
	response := map[string]string{"status": "healthy"}
	if err := s.config.Ready(); err != nil {
		response = map[string]string{"status": "unhealthy", "reason": err.Error()}
	}
	writeJSON(w, http.StatusOK, response)
	return nil
}

func (s *Server) alive(w http.ResponseWriter, _ *http.Request) error {
	w.WriteHeader(http.StatusOK)
	return nil
}

func (s *Server) ready(w http.ResponseWriter, _ *http.Request) error {
	if err := s.config.Ready(); err != nil {
		return statusErrorf(http.StatusServiceUnavailable, "%v", err)
	}
	w.WriteHeader(http.StatusOK)
	return nil
}

// notModified sets the ETag. If the client already has this version, it responds with 304 and returns true.
func notModified(w http.ResponseWriter, r *http.Request, v *fsm.View) bool {
	setVersion(w, v.TableVersion())
	for tag := range strings.SplitSeq(r.Header.Get("If-None-Match"), ",") {
		if tag = strings.TrimSpace(tag); tag == "*" || strings.TrimPrefix(tag, "W/") == w.Header().Get("ETag") {
			w.WriteHeader(http.StatusNotModified)
			return true
		}
	}
	return false
}

// routeJSON is one entry of the table in the response to GET /routes.
type routeJSON struct {
	MType   int32      `json:"mtype"`
	SubID   int32      `json:"subid"`
	Senders []string   `json:"senders,omitempty"`
	Groups  [][]string `json:"groups,omitempty"`
	ByMEID  bool       `json:"by_meid,omitempty"`
	Hidden  bool       `json:"hidden,omitempty"` // these senders have no route for this key
}

func (s *Server) routes(w http.ResponseWriter, r *http.Request) error {
	v := s.config.Cluster.View()
	if notModified(w, r, v) {
		return nil
	}
	state := v.Routes.State()
	response := struct {
		Version uint64      `json:"version"`
		Routes  []routeJSON `json:"routes"`
		MEIDs   int         `json:"meids"`
		Omitted []string    `json:"omitted,omitempty"` // omitted records, with reasons
	}{Version: v.TableVersion(), Routes: make([]routeJSON, 0, state.Table.Len()),
		MEIDs: state.MEIDs.Len(), Omitted: v.Routes.Facts.Omitted()}
	for e := range state.Table.All() {
		response.Routes = append(response.Routes, routeJSON{e.Key.MType, e.Key.SubID, e.Senders, e.Groups, e.ByMEID, e.Hidden})
	}
	writeJSON(w, http.StatusOK, response)
	return nil
}

func (s *Server) meid(w http.ResponseWriter, r *http.Request) error {
	v := s.config.Cluster.View()
	meid := r.PathValue("meid")
	owner, ok := v.Routes.State().MEIDs.Owner(meid)
	if !ok {
		return statusErrorf(http.StatusNotFound, "MEID %q has no owner", meid)
	}
	if !notModified(w, r, v) {
		writeJSON(w, http.StatusOK, map[string]string{"meid": meid, "owner": owner})
	}
	return nil
}

// client is an RMR application that has requested a table.
type client struct {
	Name    string     `json:"name"`
	Control []string   `json:"control"`
	Node    string     `json:"node"`
	Version uint64     `json:"version_acked"` // 0 if none
	Current bool       `json:"current"`       // whether it has acknowledged the latest version
	Asked   *time.Time `json:"asked,omitempty"`
}

// clients never responds with 304, because acknowledgements change the list without changing the table version.
func (s *Server) clients(w http.ResponseWriter, _ *http.Request) error {
	v := s.config.Cluster.View()
	list := make([]client, len(v.Apps))
	for i, a := range v.Apps {
		list[i] = client{Name: a.Name, Control: a.Control, Node: a.Node, Version: a.Acked,
			Current: a.Acked >= max(v.TableVersion(), 1)}
		if a.Asked != 0 {
			at := time.Unix(0, a.Asked).UTC()
			list[i].Asked = &at
		}
	}
	setVersion(w, v.TableVersion())
	writeJSON(w, http.StatusOK, list)
	return nil
}
