package nbi

import (
	"net/http"
	"strings"

	"floe/routing"
	"floe/routing/derive"
)

// meidMark is the target of a route that is resolved by MEID.
const meidMark = "%meid"

func (s *Server) addRoutes(w http.ResponseWriter, r *http.Request) error {
	return s.manualRoutes(w, r, derive.AddRoute)
}

func (s *Server) deleteRoutes(w http.ResponseWriter, r *http.Request) error {
	return s.manualRoutes(w, r, derive.DeleteRoute)
}

// manualRoutes atomically adds or deletes manual routes. It is idempotent, and the response includes the number of
// changes.
func (s *Server) manualRoutes(w http.ResponseWriter, r *http.Request, kind derive.Kind) error {
	var list []route
	if err := s.readBody(w, r, &list); err != nil {
		return err
	}
	wait, err := parseWait(r, s.config.AppliedWithin)
	if err != nil {
		return err
	}
	changes := make([]derive.Change, len(list))
	for i, entry := range list {
		result, err := entry.route()
		if err != nil {
			return err
		}
		changes[i] = derive.Change{Kind: kind, Route: result}
	}
	var count int
	if len(changes) > 0 {
		committed, err := s.commit(r, changes...)
		if err != nil {
			return err
		}
		count = committed.Count
	}
	s.respondJSON(w, r, http.StatusCreated, wait, &count)
	return nil
}

func (r route) route() (*derive.Route, error) {
	if r.Target == nil {
		return nil, missing("TargetEndPoint")
	}
	if r.MType == nil {
		return nil, missing("MessageType")
	}
	result := &derive.Route{MType: *r.MType, SubID: r.SubID, ByMEID: *r.Target == meidMark}
	if result.SubID == 0 {
		result.SubID = routing.AnySubID
	}
	if r.Sender != "" {
		result.Senders = strings.Split(r.Sender, ",")
	}
	if !result.ByMEID {
		for _, group := range strings.Split(*r.Target, ";") {
			result.Groups = append(result.Groups, strings.Split(group, ","))
		}
	}
	return result, nil
}
