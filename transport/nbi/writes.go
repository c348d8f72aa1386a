package nbi

import (
	"context"
	"net/http"
	"strconv"
	"time"

	"floe/fsm"
	"floe/routing/derive"
)

// commit applies the changes atomically.
func (s *Server) commit(r *http.Request, list ...derive.Change) (fsm.Result, error) {
	ctx, cancel := context.WithTimeout(r.Context(), s.config.CommitWithin)
	defer cancel()
	return s.config.Cluster.Propose(ctx, fsm.ChangeFacts{Changes: list}, "nbi "+r.RemoteAddr)
}

// change commits the changes and responds with status.
func (s *Server) change(w http.ResponseWriter, r *http.Request, status int, list ...derive.Change) error {
	wait, err := parseWait(r, s.config.AppliedWithin)
	if err != nil {
		return err
	}
	if len(list) > 0 {
		if _, err := s.commit(r, list...); err != nil {
			return err
		}
	}
	s.respond(w, r, status, wait)
	return nil
}

// routeWait is how long after its start a subscription call stops waiting for the E2Ts. The response then arrives within
// 500 ms, well before submgr gives up.
const routeWait = 450 * time.Millisecond

// changeSubscription commits the changes, and responds once the E2Ts can route the subscription's first indication.
func (s *Server) changeSubscription(w http.ResponseWriter, r *http.Request, list ...derive.Change) error {
	ctx, cancel := context.WithTimeout(r.Context(), routeWait)
	defer cancel()
	wait, err := parseWait(r, s.config.AppliedWithin)
	if err != nil {
		return err
	}
	result, err := s.commit(r, list...)
	if err != nil {
		return err
	}
	if s.config.AwaitE2Ts != nil {
		s.config.AwaitE2Ts(ctx, result.Version)
	}
	s.respond(w, r, http.StatusCreated, wait)
	return nil
}

// subscribe makes an xApp the only subscriber of an id. submgr posts only the first xApp of a subscription, and reuses
// ids after a restart.
func (s *Server) subscribe(w http.ResponseWriter, r *http.Request) error {
	var b subscription
	if err := s.readBody(w, r, &b); err != nil {
		return err
	}
	c, err := b.change(derive.Subscribe)
	if err != nil {
		return err
	}
	only := derive.Change{Kind: derive.SetSubscription, SubID: c.SubID, Endpoints: []string{c.Endpoint}}
	return s.changeSubscription(w, r, only, c) // c counts as a new subscription even if the xApp had this id before
}

// unsubscribe responds with 204 if the subscription did not exist.
func (s *Server) unsubscribe(w http.ResponseWriter, r *http.Request) error {
	var b subscription
	if err := s.readBody(w, r, &b); err != nil {
		return err
	}
	c, err := b.change(derive.Unsubscribe)
	if err != nil {
		return err
	}
	wait, err := parseWait(r, s.config.AppliedWithin)
	if err != nil {
		return err
	}
	result, err := s.commit(r, c)
	switch {
	case err != nil:
		return err
	case result.Count == 0:
		s.good.Add(1)
		w.WriteHeader(http.StatusNoContent)
	default:
		s.respond(w, r, http.StatusOK, wait)
	}
	return nil
}

func (s *Server) setSubscription(w http.ResponseWriter, r *http.Request) error {
	id, err := strconv.ParseInt(r.PathValue("subscription_id"), 10, 32)
	if err != nil {
		return statusErrorf(http.StatusUnprocessableEntity, "subscription id %q is not a number", r.PathValue("subscription_id"))
	}
	var list []xappEndpoint
	if err := s.readBody(w, r, &list); err != nil {
		return err
	}
	c := derive.Change{Kind: derive.SetSubscription, SubID: int32(id)}
	for _, x := range list {
		endpoint, err := x.endpoint()
		if err != nil {
			return err
		}
		c.Endpoints = append(c.Endpoints, endpoint)
	}
	return s.changeSubscription(w, r, c)
}

func (s *Server) putE2T(w http.ResponseWriter, r *http.Request) error {
	var b e2t
	if err := s.readBody(w, r, &b); err != nil {
		return err
	}
	c, err := b.change(derive.PutE2T)
	if err != nil {
		return err
	}
	return s.change(w, r, http.StatusCreated, c)
}

// dropE2T removes an E2T and releases all of its RANs, so it ignores the request's list of RANs to dissociate. It
// reassigns RANs to other E2Ts in the same commit.
func (s *Server) dropE2T(w http.ResponseWriter, r *http.Request) error {
	var b deadE2T
	if err := s.readBody(w, r, &b); err != nil {
		return err
	}
	c, err := e2t{Address: b.Address}.change(derive.DropE2T)
	if err != nil {
		return err
	}
	others, err := e2tChanges(derive.Associate, b.Others)
	if err != nil {
		return err
	}
	return s.change(w, r, http.StatusCreated, append([]derive.Change{c}, others...)...)
}

func (s *Server) associate(w http.ResponseWriter, r *http.Request) error {
	return s.rans(w, r, derive.Associate)
}

func (s *Server) dissociate(w http.ResponseWriter, r *http.Request) error {
	return s.rans(w, r, derive.Dissociate)
}

func (s *Server) rans(w http.ResponseWriter, r *http.Request, kind derive.Kind) error {
	var list []e2t
	if err := s.readBody(w, r, &list); err != nil {
		return err
	}
	changes, err := e2tChanges(kind, list)
	if err != nil {
		return err
	}
	return s.change(w, r, http.StatusCreated, changes...)
}
