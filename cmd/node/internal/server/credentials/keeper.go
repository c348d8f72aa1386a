// Package credentials ends Ice subscriptions with the certificates that made them, and records the renewals that keep
// them alive.
//
// A subscription belongs to no connection, so each node checks the certificates in its replica. When all of a
// subscription's certificates have expired or lost their CA, the node withholds its events, which needs no quorum. It
// then asks the subscriber's ssl endpoint for a renewed certificate, and otherwise proposes the removal. A subscription of a
// durable topic first waits for a renewal, for [fsm.View.GraceOf] of running time; see lapses.
//
// Removal needs proof, so that one node's clock or CA file cannot destroy subscriptions: a certificate must have expired
// on every node that responds, and a CA must be missing on every member. Start reading at [Keeper.Run].
package credentials

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/presence"
	"floe/cluster/wake"
	"floe/cmd/node/internal/server/peercall"
	"floe/fsm"
	"floe/topics"
	"floe/transport/certs"
)

const (
	// checkEvery is the interval at which subscriptions are checked.
	checkEvery = 400 * time.Millisecond
	// askEvery is the interval at which subscribers that wait for a renewal are asked for one.
	askEvery = 5 * time.Second
	// callTime is how long a node has to respond.
	callTime = 500 * time.Millisecond
	// proposeTime limits one change.
	proposeTime = 5 * time.Second
)

// Cluster is the part of *cluster.Node that a Keeper uses.
type Cluster interface {
	peercall.Peers
	Read(ctx context.Context) (*fsm.View, error)
	Propose(ctx context.Context, op fsm.Op, from string) (fsm.Result, error)
}

// Keeper is one node's part of this work. Only the sources and Presence may be nil.
type Keeper struct {
	Cluster Cluster
	// Node and Ice are the certificates of the node and of its Ice listeners. Own is the one that its peers see.
	Node, Ice, Own *certs.Source
	// Presence discards what this node observed before a cut or a pause.
	Presence *presence.Watch
	// Withhold stops the events of the subscriptions with these serials, and resumes all others.
	Withhold func(serials map[uint64]bool)
	// Dial connects to a subscriber.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	Log  hclog.Logger

	asked time.Time // when change last asked the subscribers
}

// opinion is one node's view of the time, in Unix seconds, and of the CAs that it was asked about.
type opinion struct {
	Now     int64
	Trusted []string
}

// presented lists the certificates of one node's clients, and the id of its own.
type presented struct {
	Clients []certs.Holder
	Own     string
	// Nodes has the present and former certificates of nodes.
	Nodes []certs.Holder
	// LastSeen has the latest of them for each node id.
	LastSeen map[string]certs.Holder
}

func (k *Keeper) opinions() peercall.Method[[]string, opinion] {
	return peercall.Method[[]string, opinion]{Name: "credentials.opinion", Timeout: callTime,
		Local: func(_ context.Context, authorities []string) opinion {
			return opinion{time.Now().Unix(), slices.DeleteFunc(slices.Clone(authorities), k.distrusts)}
		}}
}

func (k *Keeper) presented() peercall.Method[peercall.None, presented] {
	return peercall.Method[peercall.None, presented]{Name: "credentials.presented", Timeout: 2 * callTime, DownTimeout: callTime / 2,
		Local: func(context.Context, peercall.None) presented {
			return presented{Clients: k.holders(), Nodes: k.Own.NodeCertificates(), Own: k.Own.ID(), LastSeen: k.Own.LastSeen()}
		}}
}

// Serve starts to serve the calls of other nodes.
func (k *Keeper) Serve() {
	k.opinions().Serve(k.Cluster, k.opinions().Local)
	k.presented().Serve(k.Cluster, k.presented().Local)
}

func (k *Keeper) distrusts(authority string) bool {
	return k.Ice == nil || !time.Now().Before(k.Ice.TrustedUntil(authority))
}

func (k *Keeper) holders() []certs.Holder { return append(k.Node.Holders(), k.Ice.Holders()...) }

func (k *Keeper) members() (ids []string) {
	for _, m := range k.Cluster.View().Members {
		ids = append(ids, m.ID)
	}
	return ids
}

// Certificates implements http.Principals.
func (k *Keeper) Certificates(ctx context.Context) (clients []certs.Holder, nodes map[string]string) {
	replies, _ := k.presented().Gather(ctx, k.Cluster, k.members(), peercall.None{})
	nodes = map[string]string{}
	for node, r := range replies {
		clients, nodes[r.Own] = append(clients, r.Clients...), node
	}
	return clients, nodes
}

// Run checks the subscriptions until ctx is done.
func (k *Keeper) Run(ctx context.Context) error {
	// Changes wait for a quorum, so they are made apart from withholding.
	var changing sync.WaitGroup
	defer changing.Wait()
	var busy atomic.Bool
	var all certified
	var seen lapses
	for running := true; running; running = wake.After(ctx, checkEvery) {
		if g := k.Cluster.View().Graph; g != all.graph {
			all = findCertified(g)
		}
		suspected, proven := k.judge(ctx, all)
		seen = seen.next(all.lapsed(suspected))
		serials := map[uint64]bool{}
		for serial := range seen {
			serials[serial] = true
		}
		k.Withhold(serials)
		if all, seen := all, seen; len(all.byOwner) > 0 && busy.CompareAndSwap(false, true) {
			changing.Go(func() {
				defer busy.Store(false)
				if err := k.change(ctx, all, seen, proven); err != nil {
					k.Log.Debug("cannot update the certificates of subscriptions", "error", err)
				}
			})
		}
	}
	return nil
}

// judge returns the time and the lost CAs by which events are withheld, and those by which subscriptions are removed.
func (k *Keeper) judge(ctx context.Context, all certified) (suspected, proven fsm.EndSubscriptions) {
	suspected.Now = time.Now().Unix()
	for authority := range all.authorities {
		if k.distrusts(authority) {
			suspected.Lost = append(suspected.Lost, authority)
		}
	}
	if len(all.lapsed(suspected)) == 0 {
		return suspected, proven
	}
	replies, silent := k.opinions().Gather(ctx, k.Cluster, k.members(), suspected.Lost)
	for _, o := range replies {
		suspected.Now = min(suspected.Now, o.Now)
		suspected.Lost = slices.DeleteFunc(suspected.Lost, func(a string) bool { return slices.Contains(o.Trusted, a) })
	}
	switch {
	case len(silent) == 0:
		proven = suspected
	case len(replies) > 1:
		proven.Now = suspected.Now
	}
	return suspected, proven
}

// change records the renewals that this node knows of, and then removes the subscriptions that have lapsed.
func (k *Keeper) change(ctx context.Context, all certified, seen lapses, end fsm.EndSubscriptions) error {
	if k.Ice == nil {
		return nil // it cannot verify a renewal
	}
	since := k.Presence.Since()
	lapsed, holders := all.lapsed(end), k.holders()
	v := k.Cluster.View()
	ending := all.endsAny(v, k.spareWaiting(v, all, seen, end))
	if askAgain := len(lapsed) > 0 && time.Since(k.asked) >= askEvery; ending || askAgain {
		k.asked = time.Now()
		holders = k.askSubscribers(ctx, lapsed)
		// Another node may have yet to record a renewal. The responses also show that this node's network works.
		replies, _ := k.presented().Gather(ctx, k.Cluster, k.members(), peercall.None{})
		if !k.hasMajority(replies) {
			return errNoMajority
		}
		for _, r := range replies {
			holders = append(holders, r.Clients...)
		}
	}
	for _, h := range holders {
		renews := func(s *topics.Subscription) bool { return s.RenewedBy(h.Credential) }
		if k.accepts(h) && slices.ContainsFunc(all.byOwner[h.Principal], renews) {
			if _, err := k.propose(ctx, fsm.RenewSubscriptions{Owner: h.Principal, Credential: k.Cluster.View().Recordable(h.Credential)}); err != nil {
				return err
			}
		}
	}
	if !ending {
		return nil
	}
	return k.remove(ctx, seen, end, since)
}

// remove proposes what still holds of end, unless this node has been absent after presentSince.
func (k *Keeper) remove(ctx context.Context, seen lapses, end fsm.EndSubscriptions, presentSince time.Time) error {
	// The op also applies to the subscriptions and policies that the local replica lacks.
	reading, cancel := context.WithTimeout(ctx, proposeTime)
	defer cancel()
	v, err := k.Cluster.Read(reading)
	if err != nil {
		return err
	}
	all := findCertified(v.Graph)

	// Asking the subscribers takes seconds, in which a clock or a CA file may have been corrected.
	_, current := k.judge(ctx, all)
	end.Now = min(end.Now, current.Now)
	end.Lost = slices.DeleteFunc(current.Lost, func(a string) bool { return !slices.Contains(end.Lost, a) })
	end = k.spareWaiting(v, all, seen, end)
	if !all.endsAny(v, end) {
		return nil
	}

	ctx, release := k.Presence.During(ctx, presentSince)
	defer release()
	removed, err := k.propose(ctx, end)
	if removed > 0 {
		k.Log.Warn("removed Ice subscriptions whose certificates expired or lost their CA; floe history --all lists them", "count", removed)
	}
	return err
}

var errNoMajority = errors.New("too few voters responded")

// hasMajority reports whether most of the voters have replied.
func (k *Keeper) hasMajority(replies map[string]presented) bool {
	voters, replied := 0, 0
	for _, s := range k.Cluster.View().Servers {
		if !s.Voter {
			continue
		}
		voters++
		if _, ok := replies[s.ID]; ok {
			replied++
		}
	}
	return 2*replied > voters
}

func (k *Keeper) accepts(h certs.Holder) bool {
	now := time.Now()
	return now.Unix() < h.Ends && now.Before(k.Ice.TrustedUntil(h.Authorities...)) && !k.Cluster.View().Grants.Revokes(h.Principal, h.Credential)
}

func (k *Keeper) propose(ctx context.Context, op fsm.Op) (count int, err error) {
	ctx, cancel := context.WithTimeout(ctx, proposeTime)
	defer cancel()
	result, err := k.Cluster.Propose(ctx, op, "node "+k.Cluster.ID())
	return result.Count, err
}
