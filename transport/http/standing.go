package http

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"floe/cluster"
	"floe/cluster/wake"
	"floe/fsm"
	"floe/transport/http/api"
	"floe/transport/internal/auth"
	"floe/transport/standing"
)

// admit authorizes a request, after any wait that the node's standing requires: a joining node has no tokens yet, and
// those of a starting node may be outdated. The table is consulted again where the request reads, changes or streams.
func (p *replica) admit(info *requestInfo) error {
	kind := standing.LocalRead
	switch e := info.endpoint; {
	case e.local, e.id == "join": // a join must not wait for the incomplete join that it repairs
		kind = standing.Inspection
	case e.role == fsm.RolePublish:
		kind = standing.Event
	case (e.role == fsm.RoleOperate || e.id == "applyFiles") && p.importing != nil && p.importing():
		// A first topic would cancel the import. Changes of members, and restores, pass: the import may be waiting for one.
		ctx, cancel := context.WithTimeout(info.request.Context(), requestTimeout(info.request))
		defer cancel()
		if err := standing.Await(ctx, p.standing, standing.Event); err != nil {
			return err
		}
	case p.standing.Now().Phase == standing.Starting && stale(info.request) && info.control.Required(p.View()):
		// The token, or the node itself, may have been removed while the node was down. Wait for the start, as events do.
		if err := p.awaitStart(info.request); err != nil {
			return err
		}
	}
	if err := p.checkFormer(info, kind); err != nil {
		return err
	}
	if p.standing.Now().Decide(kind) == standing.Serve && info.authorize() == nil {
		return nil // the usual case needs no timer
	}
	if p.standing.Now().Phase == standing.Outdated && info.isOwnInspection() {
		return info.authorizeOwnInspection()
	}
	ctx, cancel := context.WithTimeout(info.request.Context(), requestTimeout(info.request))
	defer cancel()
	if err := standing.Await(ctx, p.standing, kind); err != nil && ctx.Err() != nil {
		return err
	}
	if err := cmp.Or(p.check(standing.Inspection), p.checkFormer(info, kind)); err != nil {
		return err
	}
	if d := info.session.Current(); d.Err == nil && p.check(standing.Read) != nil {
		return info.authorize() // the caller is known, or gave no credentials, and there is no cluster to ask
	}
	err := auth.Confirm(ctx, p.standing.CatchUp, info.authorize)
	if denial, ok := errors.AsType[*api.Error](err); ok && info.session.Current().Err != nil && p.node.Ready() != nil {
		denial.Elsewhere = true // without a leader the refusal stands, but another node may know the token
	}
	return err
}

// awaitStart waits until the node has caught up or given that up. It fails if the request's time ends first.
func (p *replica) awaitStart(r *http.Request) error {
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout(r))
	defer cancel()
	if err := standing.Await(ctx, p.standing, standing.Event); ctx.Err() != nil {
		return err
	}
	return nil
}

// hasOutdatedCredentials reports whether the node requires credentials, but no longer hears of their withdrawal.
func (p *replica) hasOutdatedCredentials(control *accessControl) bool {
	return p.standing.Now().Phase == standing.Former && control.Required(p.View())
}

// checkFormer refuses each request that is not about the node itself, if the node cannot know whether the caller's credentials
// are still valid. Not every handler consults the table: the lists of clients and counters do not read the state.
func (p *replica) checkFormer(info *requestInfo, kind standing.Request) error {
	if !p.hasOutdatedCredentials(info.control) {
		return nil
	}
	now, r, id := p.standing.Now(), info.request, info.endpoint.id
	readsFailed := id == "listFailed" || id == "readFailed"
	switch {
	case id == "getHandover": // floe leave follows the hand-over there
		return nil
	case readsFailed && isFromThisMachine(r): // no other node has these events
		return nil
	case readsFailed:
		return errorf(api.NotReady, "node %s is no longer a member of its cluster, and shows its failed events only on its own machine, "+
			"with --stale", now.Node)
	case kind != standing.LocalRead:
		return now.Check(kind)
	case r.Method != http.MethodGet:
		return now.Check(standing.Change)
	}
	return &standing.Refusal{Standing: now, Request: standing.LocalRead} // a lack of quorum would suggest a stale read
}

// checkLocalRead returns an error unless the node serves its local replica to the caller now.
func (p *replica) checkLocalRead(ctx context.Context) error {
	return cmp.Or(p.check(standing.LocalRead), p.checkFormer(infoIn(ctx), standing.LocalRead))
}

// check returns an error unless the node serves a kind of request now.
func (p *replica) check(kind standing.Request) error { return p.standing.Now().Check(kind) }

func inNoCluster(s standing.Standing) bool {
	return s.Phase == standing.Outside || s.Phase == standing.Former
}

// markOutsider tells the client if this node is in no cluster, so that it can prefer another.
func (p *replica) markOutsider(h http.Header) {
	if inNoCluster(p.standing.Now()) {
		h.Set("Floe-Member", "false")
	}
}

// markDraining tells the client if this node is draining or about to stop, so that it can publish at another.
func (p *replica) markDraining(h http.Header, r *http.Request) {
	if p.stopping.Load() || p.standing.Now().Phase == standing.Draining {
		h.Set("Floe-Draining", "true")
	} else if r.Method == http.MethodPost && strings.HasPrefix(r.URL.Path, "/v1/events") {
		p.lastPublish.Store(new(time.Now()))
	}
}

// stopNotice is how long a stopping node waits for the next event of a busy publisher. It exceeds most round trips.
const stopNotice = 250 * time.Millisecond

// announceStop marks all further responses, and waits for the publishers that have yet to see one. Their next event may be
// on its way, and its outcome would be unknown if the connection closed.
func (p *replica) announceStop(ctx context.Context) {
	p.stopping.Store(true)
	if last := p.lastPublish.Load(); last != nil {
		wake.After(ctx, stopNotice-time.Since(*last))
	}
}

// refusalError words a refusal of the table.
func refusalError(r *standing.Refusal) *api.Error {
	if inNoCluster(r.Standing) && r.Request != standing.LocalRead {
		return &api.Error{Kind: api.NoQuorum, Message: (&cluster.NoQuorum{Reason: r.Error()}).Error()}
	}
	return &api.Error{Kind: api.NotReady, Message: r.Error()}
}

// change makes a change for the client of a request; see [auth.Change]. op is nil if the change is no replicated command.
func (p *replica) change(ctx context.Context, op fsm.Op, submit func(context.Context) error) (submitted bool, err error) {
	info := infoIn(ctx)
	permit := func(v *fsm.View) error {
		if op == nil {
			return nil
		}
		return v.Permits(permissionsIn(ctx), op)
	}
	if changesAccess(op) {
		info.changesAccess.Store(true)
	}
	if info.changed.Load() {
		if err := permit(p.View()); err != nil {
			return false, err
		}
		return true, submit(ctx)
	}
	if err := p.check(standing.Change); err != nil {
		return false, err
	}
	submitted, err = auth.Change{
		Cluster: p.Cluster, CatchUp: p.standing.CatchUp, Submit: submit, Decision: info.passed.Load,
		Permit: func(v *fsm.View) error {
			if err := info.authorize(); err != nil {
				return err
			}
			return permit(v)
		},
	}.Make(ctx)
	info.changed.Store(err == nil)
	return submitted, err
}

// administer is change for a call to other nodes, such as one that changes the membership.
func (p *replica) administer(ctx context.Context, call func(context.Context) error) error {
	_, err := p.change(ctx, nil, call)
	if refusal, ok := errors.AsType[*standing.Refusal](err); ok {
		return errorf(api.NotReady, "%v", refusal)
	}
	return err
}
