// Package imported judges imported subscriptions at a change of access.
//
// The state machine judges a subscription by its owner. An import does not know who subscribed, so it records no owner, which
// counts as anonymous, or the importer. The subscription would stay or go with their access, whatever the grants say about the
// subscriber. So the node that takes the change judges such a subscription by the addresses in its proxy. If one of them has a
// grant to subscribe, a [fsm.TakeOver] in the batch of the change makes that address the owner. If the change takes the
// permission from the last one, a [fsm.Unsubscribe] in that batch removes the subscription.
//
// The state machine cannot do this itself: it resolves no names, and old logs must replay as they did. Nor can the import,
// because a proxy may have several addresses, and no grant exists yet that chooses among them.
package imported

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"floe/fsm"
	"floe/topics"
	"floe/topics/access"
	"floe/transport/http/api"
	"floe/transport/ice/proto"
	"floe/transport/internal/advice"
)

// Keeper judges the imported subscriptions for one request, and resolves each name once. It is not safe for concurrent use.
type Keeper struct {
	// LookUp returns the addresses of a host name. If it is nil, the machine's resolver is used.
	LookUp func(ctx context.Context, host string) ([]netip.Addr, error)

	hosts map[string][]netip.Addr // nil for a name that did not resolve
	// spared are those that the last change leaves, although no address in their proxies may subscribe.
	spared []subscriber
}

// subscriber is an imported subscription.
type subscriber struct {
	topic        string
	subscription topics.Subscription
	proxy        proto.Proxy
}

// additions are the ops that go before and after those of a change.
type additions struct {
	before, after []fsm.Op
}

func (a additions) isEmpty() bool { return len(a.before)+len(a.after) == 0 }

func (a additions) around(op fsm.Op) fsm.Batch {
	return fsm.Batch{Ops: slices.Concat(a.before, batchOps(op), a.after)}
}

// Extend returns op, or a batch that also keeps or removes the imported subscriptions that op would misjudge in the complete
// state v. It returns an error if it cannot judge one. It leaves the state machine's refusal of op to the caller.
func (k *Keeper) Extend(ctx context.Context, v *fsm.View, op fsm.Op) (fsm.Op, error) {
	added, err := k.judge(ctx, v, op)
	if err != nil || added.isEmpty() {
		return op, err
	}
	return added.around(op), nil
}

func (k *Keeper) judge(ctx context.Context, v *fsm.View, op fsm.Op) (added additions, _ error) {
	k.spared = nil
	if !mayConcernImports(v, op) {
		return added, nil
	}
	after, _, refusal := v.Simulate(op)
	if refusal != nil {
		return added, nil
	}

	removed, kept := splitImports(v, after)
	k.resolve(ctx, slices.Concat(unresolvedHosts(after, removed, isGrantedAt), unresolvedHosts(after, kept, mayReceiveAt)))

	var doubtful []subscriber
	for _, s := range removed {
		addresses, complete := k.addresses(s.proxy)
		if address, found := grantedAddress(after, s, addresses); found {
			added.keep(v, s, address)
		} else if !complete || mayHaveGrantedCertificate(after, s) {
			doubtful = append(doubtful, s)
		}
	}
	for _, s := range kept {
		_, complete := k.addresses(s.proxy)
		switch {
		case k.maySubscribe(after, s):
		case usesTLS(s), !k.maySubscribe(v, s): // it may rely on a certificate, or the change takes nothing from it
			k.spared = append(k.spared, s)
		case !complete:
			doubtful = append(doubtful, s)
		default:
			added.after = append(added.after, fsm.Unsubscribe{Topic: s.topic, Identity: s.subscription.Identity})
		}
	}
	if len(doubtful) > 0 {
		return additions{}, k.refusal(doubtful)
	}
	return added, nil
}

// unknownAddress has the permissions of the clients that no range covers.
var unknownAddress netip.Addr

// maySubscribe reports whether v lets a known address of the subscriber subscribe, or one that floe cannot tell.
func (k *Keeper) maySubscribe(v *fsm.View, s subscriber) bool {
	addresses, complete := k.addresses(s.proxy)
	return mayReceiveAtAny(v, s, addresses) || !complete && mayReceiveAt(v, s, unknownAddress)
}

// keep makes an address the owner of a subscription. v is the state before the change.
func (a *additions) keep(v *fsm.View, s subscriber, address netip.Addr) {
	takeOver := fsm.TakeOver{Topic: s.topic, Subscription: s.subscription}
	takeOver.Subscription.Owner = access.Client{Addr: address}.String()
	takeOver.Subscription.ByAdmin = false
	if mayReceiveAt(v, s, address) {
		a.before = append(a.before, takeOver)
		return
	}

	// Only the change lets the address subscribe, so the take-over must follow it. Until then, the subscription is exempt.
	exempt := fsm.Resubscribe{Topic: s.topic, Subscription: s.subscription}
	exempt.Subscription.ByAdmin = true
	a.before = append(a.before, exempt)
	a.after = append(a.after, takeOver)
}

// batchOps returns the ops that stand for op in a batch. Of a batch's changes of access, the history and the audit log
// describe only [fsm.ChangeAccess].
func batchOps(op fsm.Op) []fsm.Op {
	switch o := op.(type) {
	case fsm.Batch:
		return o.Ops
	case fsm.SetGrant:
		op = fsm.ChangeAccess{Set: []access.Grant{o.Grant}, By: o.By}
	case fsm.DropGrant:
		op = fsm.ChangeAccess{Drop: []string{o.Who}}
	case fsm.SetAccessDefault:
		change := fsm.ChangeAccess{Default: "allow", By: o.By}
		if o.Deny {
			change.Default = "deny"
		}
		op = change
	}
	return []fsm.Op{op}
}

// mayConcernImports reports whether op changes grants or the access default, and v has an imported subscription.
func mayConcernImports(v *fsm.View, op fsm.Op) bool {
	if !slices.ContainsFunc(batchOps(op), func(part fsm.Op) bool { return part.Kind() == fsm.KindChangeAccess }) {
		return false
	}
	for t := range v.Graph.WithReceivers() {
		if slices.ContainsFunc(t.Subscriptions, isImported) {
			return true
		}
	}
	return false
}

// isImported reports whether the owner of a subscription says nothing about its subscriber. An Ice client has no token, and
// one with a certificate has that recorded.
func isImported(s topics.Subscription) bool {
	_, byToken := access.TokenName(s.Owner)
	byCertificate := access.IsCertificate(s.Owner) && len(s.Credentials) == 0
	return s.Group == "" && (s.Owner == "" || byToken || byCertificate)
}

// splitImports returns the imported subscriptions that the state machine removes from topics that stay, and those that it
// keeps.
func splitImports(before, after *fsm.View) (removed, kept []subscriber) {
	for t := range before.Graph.WithReceivers() {
		if after.Graph.ID(t.Name) != t.ID {
			continue
		}
		for _, s := range t.Subscriptions {
			found, ok := importOf(t.Name, s)
			stays := after.Graph.FindSubscription(t.Name, s.Identity) != nil
			byCertificate := access.IsCertificate(s.Owner)
			switch {
			case !ok:
			case !stays && byCertificate: // a take-over cannot replace that owner
			case !stays:
				removed = append(removed, found)
			case byCertificate && !s.ByAdmin && after.Grants.Of(s.Owner) != nil:
				// It may be the certificate's own subscription, from a release that recorded no certificates.
			default:
				kept = append(kept, found)
			}
		}
	}
	return removed, kept
}

// importOf decodes an imported subscription. It reports false for any other, and for one that gets no event.
func importOf(topic string, s topics.Subscription) (subscriber, bool) {
	if !isImported(s) {
		return subscriber{}, false
	}
	decoder := proto.NewDecoder(s.Proxy, proto.Encoding11)
	proxy := decoder.Proxy()
	return subscriber{topic, s, proxy}, !proxy.IsNull()
}

// mayReceiveAt reports whether the state machine accepts an address as the owner of a subscription.
func mayReceiveAt(v *fsm.View, s subscriber, address netip.Addr) bool {
	return permits(v, v.Grants.For(access.Client{Addr: address}), s)
}

func mayReceiveAtAny(v *fsm.View, s subscriber, addresses []netip.Addr) bool {
	return slices.ContainsFunc(addresses, func(address netip.Addr) bool { return mayReceiveAt(v, s, address) })
}

func permits(v *fsm.View, p *access.Permissions, s subscriber) bool {
	return v.Permits(p, fsm.Subscribe{Topic: s.topic, Subscription: s.subscription}) == nil
}

// isGrantedAt reports whether a grant lets an address subscribe. The default allow is not enough to keep a subscription
// that the state machine removes, or limiting an importer's token would never remove what it has imported.
func isGrantedAt(v *fsm.View, s subscriber, address netip.Addr) bool {
	p := v.Grants.For(access.Client{Addr: address})
	return p != nil && permits(v, p, s)
}

// grantedAddress returns the first of the addresses that a grant lets subscribe.
func grantedAddress(v *fsm.View, s subscriber, addresses []netip.Addr) (netip.Addr, bool) {
	for _, address := range addresses {
		if isGrantedAt(v, s, address) {
			return address, true
		}
	}
	return netip.Addr{}, false
}

func usesTLS(s subscriber) bool {
	isSecure := func(e proto.Endpoint) bool { return e.Type == proto.EndpointSSL || e.Type == proto.EndpointWSS }
	return slices.ContainsFunc(s.proxy.Endpoints, isSecure)
}

// mayHaveGrantedCertificate reports whether the subscriber uses TLS, and a certificate has a grant for its subscription.
// Nothing records whether that is the subscriber's certificate.
func mayHaveGrantedCertificate(v *fsm.View, s subscriber) bool {
	isGranted := func(g access.Grant) bool { return access.IsCertificate(g.Who) && permits(v, v.Grants.Of(g.Who), s) }
	return usesTLS(s) && slices.ContainsFunc(v.Grants.Grants(), isGranted)
}

// maxNamed limits the subscribers that a refusal or the warnings name.
const maxNamed = 10

// refusal names the subscribers that floe cannot judge, each with the way on.
func (k *Keeper) refusal(doubtful []subscriber) error {
	text := fmt.Sprintf("this would remove %s that may be entitled to stay; nothing was changed", api.Plural(len(doubtful), "imported subscription"))
	for _, s := range doubtful[:min(len(doubtful), maxNamed)] {
		remove := advice.Unsubscribe(s.topic, s.subscription.Identity)
		if addresses, complete := k.addresses(s.proxy); complete {
			text += fmt.Sprintf(". floe cannot tell the certificate of %.200q: grant its address %s, or run %s", s.proxy.String(), addresses[0], remove)
		} else {
			text += fmt.Sprintf(". floe cannot tell the address of %.200q: run %s, and let it subscribe again", s.proxy.String(), remove)
		}
	}
	return &api.Error{Kind: api.InUse, Message: text}
}
