package workload

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"floe/fsm"
	"floe/scripts/suite/check"
	"floe/transport/http/api"
	"floe/transport/http/client"
	"floe/transport/ice/proto"
)

// recordKind is a kind of replicated record that users manage.
type recordKind struct {
	name string
	// commands lists the commands that change such a record.
	commands []fsm.Op
	// possible, if not nil, reports whether a run can have this kind.
	possible func(*Records) bool
	// record describes the record with a number. A kind whose records can change returns another value for each variant.
	record func(c recordClient, number, variant int) record
	// list calls found with the name and the value of each record.
	list func(c recordClient, found foundFunc) error
}

type foundFunc func(name string, value any)

// record is a value, with the requests that set and remove it. remove is nil if the record is permanent.
type record struct {
	name        string
	value       any
	set, remove func() error
}

// recordClient makes the requests of one operation.
type recordClient struct {
	*topicClient
	ctx  context.Context
	node Node
	run  *Records
}

const (
	// recordHub is the durable topic that has the links, subscriptions and groups.
	recordHub = check.RecordPrefix + "hub"
	// unusedNumbers is the first of the ports and message types that nothing else in a lab uses.
	unusedNumbers = 24000
	present       = "present"
)

func recordName(number int) string { return check.RecordPrefix + strconv.Itoa(number) }

func unusedAddress(host string, number int) string {
	return net.JoinHostPort(host, strconv.Itoa(unusedNumbers+number))
}

func errorOf[T any](_ T, err error) error { return err }

// Without TLS, the first token would lock out the run's other clients.
func hasTLS(r *Records) bool { return r.TLS }

// recordKinds is in the order of creation.
var recordKinds = []recordKind{
	{name: "topic", commands: []fsm.Op{fsm.CreateTopic{}, fsm.DestroyTopic{}},
		record: topicRecord, list: listTopics},
	{name: "link", commands: []fsm.Op{fsm.Link{}, fsm.Unlink{}},
		record: linkRecord, list: listLinks},
	{name: "subscription", commands: []fsm.Op{fsm.Subscribe{}, fsm.Unsubscribe{}},
		record: subscriptionRecord, list: listSubscriptions},
	{name: "policy", commands: []fsm.Op{fsm.SetPolicy{}, fsm.DropPolicy{}},
		record: policyRecord, list: listPolicies},
	{name: "group", commands: []fsm.Op{fsm.AddGroup{}, fsm.SetGroup{}, fsm.DropGroup{}},
		record: groupRecord, list: listGroups},
	{name: "MEID", commands: []fsm.Op{fsm.ChangeRoutes{}},
		record: meidRecord, list: listMEIDs, possible: func(r *Records) bool { return r.MEIDs }},
	{name: "relayed type", commands: []fsm.Op{fsm.SetRelay{}},
		record: relayRecord, list: listRelayed},
	{name: "listener", commands: []fsm.Op{fsm.ChangeListeners{}},
		record: listenerRecord, list: listListeners},
	{name: "cluster", commands: []fsm.Op{fsm.SetCluster{}, fsm.DropCluster{}},
		record: clusterRecord, list: listClusters, possible: func(r *Records) bool { return r.Neighbor != "" }},
	{name: "token", commands: []fsm.Op{fsm.SetToken{}, fsm.DropToken{}},
		record: tokenRecord, list: listTokens, possible: hasTLS},
	{name: "grant", commands: []fsm.Op{fsm.SetGrant{}, fsm.DropGrant{}},
		record: grantRecord, list: listGrants, possible: hasTLS},
	{name: "revocation", commands: []fsm.Op{fsm.RevokeCertificate{}},
		record: revocationRecord, list: listRevocations, possible: hasTLS},
}

func topicRecord(c recordClient, number, _ int) record {
	name := recordName(number)
	return record{name: name, value: present,
		set:    func() error { return errorOf(c.Create(c.ctx, name)) },
		remove: func() error { return c.Destroy(c.ctx, name, false) }}
}

func listTopics(c recordClient, found foundFunc) error {
	all, err := c.TopicsMatching(c.ctx, check.RecordPrefix+">")
	for _, t := range all {
		found(t.Name, present)
	}
	return err
}

func linkRecord(c recordClient, number, variant int) record {
	l := api.NewLink{From: recordHub, To: recordName(number), Cost: int32(variant), Replace: true}
	return record{name: l.To, value: l.Cost,
		set:    func() error { return errorOf(c.Link(c.ctx, l)) },
		remove: func() error { return c.Unlink(c.ctx, l.From, l.To) }}
}

func listLinks(c recordClient, found foundFunc) error {
	all, err := c.TopicLinks(c.ctx, recordHub)
	for _, l := range all {
		found(l.To, l.Cost)
	}
	return err
}

func subscriptionRecord(c recordClient, number, _ int) record {
	name := recordName(number)
	proxy := proto.NewProxy(proto.Identity{Name: name}, c.run.subscriber.Endpoint())
	qos := map[string]string{"reliability": "ordered", "retryCount": "-1"}
	subscribe := func() error {
		conn, err := c.node.dialIce()
		if err != nil {
			return err
		}
		defer conn.Close()

		topic, err := conn.TopicProxy(recordHub, Patience)
		if err != nil {
			return err
		}
		return conn.Subscribe(topic.Identity, qos, proxy, Patience)
	}

	return record{name: name, value: qos,
		set:    subscribe,
		remove: func() error { return c.Unsubscribe(c.ctx, recordHub, name) }}
}

func listSubscriptions(c recordClient, found foundFunc) error {
	all, err := c.Subscribers(c.ctx, recordHub)
	for _, s := range all {
		found(s.Identity, s.QoS)
	}
	return err
}

func policyRecord(c recordClient, number, variant int) record {
	seconds := float64(600 * variant)
	p := api.Policy{Pattern: recordName(number) + ".>", Durable: true, Receipts: variant == 1,
		KeepSeconds: 3 * seconds, MaxAgeSeconds: 2 * seconds, RetrySeconds: seconds}
	return record{name: p.Pattern, value: p,
		set:    func() error { return errorOf(c.SetPolicy(c.ctx, p)) },
		remove: func() error { return c.RemovePolicy(c.ctx, p.Pattern) }}
}

func listPolicies(c recordClient, found foundFunc) error {
	all, err := c.Policies(c.ctx)
	for _, p := range all {
		found(p.Pattern, p)
	}
	return err
}

func groupRecord(c recordClient, number, variant int) record {
	name := fmt.Sprintf("records-%d", number)
	return record{name: name, value: variant,
		set:    func() error { return c.SetGroup(c.ctx, recordHub, name, variant) },
		remove: func() error { return c.RemoveGroup(c.ctx, recordHub, name) }}
}

func listGroups(c recordClient, found foundFunc) error {
	all, err := c.Subscribers(c.ctx, recordHub)
	for _, s := range all {
		found(s.Group, s.Prefetch)
	}
	return err
}

func meidRecord(c recordClient, number, variant int) record {
	name := recordName(number)
	owner := unusedAddress(c.run.Host, variant)
	return record{name: name, value: owner,
		set:    func() error { return errorOf(c.SetMEIDs(c.ctx, owner, []string{name})) },
		remove: func() error { return errorOf(c.DeleteMEIDs(c.ctx, []string{name})) }}
}

func listMEIDs(c recordClient, found foundFunc) error {
	all, err := c.MEIDs(c.ctx)
	for _, m := range all {
		found(m.MEID, m.Owner)
	}
	return err
}

func relayRecord(c recordClient, number, _ int) record {
	mtype := int32(unusedNumbers + number)
	return record{name: fmt.Sprint(mtype), value: present,
		set:    func() error { return errorOf(c.SetRelay(c.ctx, api.SetRelay{On: true, MType: &mtype})) },
		remove: func() error { return errorOf(c.SetRelay(c.ctx, api.SetRelay{MType: &mtype})) }}
}

func listRelayed(c recordClient, found foundFunc) error {
	all, err := c.Relay(c.ctx)
	for _, mtype := range all.Except {
		found(fmt.Sprint(mtype), present)
	}
	return err
}

func listenerRecord(c recordClient, number, _ int) record {
	address := unusedAddress(c.run.Host, number)
	return record{name: address, value: present,
		set:    func() error { return errorOf(c.AddListeners(c.ctx, []string{address})) },
		remove: func() error { return errorOf(c.RemoveListeners(c.ctx, []string{address})) }}
}

func listListeners(c recordClient, found foundFunc) error {
	all, err := c.Listeners(c.ctx)
	for _, address := range all.Addresses {
		found(address, present)
	}
	return err
}

func clusterRecord(c recordClient, number, variant int) record {
	name := fmt.Sprintf("records-%d", number)
	addresses := []string{c.run.Neighbor, unusedAddress(c.run.Host, variant)}
	return record{name: name, value: slices.Sorted(slices.Values(addresses)),
		set:    func() error { return errorOf(c.AddCluster(c.ctx, api.Cluster{Name: name, Addresses: addresses})) },
		remove: func() error { return c.RemoveCluster(c.ctx, name) }}
}

func listClusters(c recordClient, found foundFunc) error {
	all, err := c.Clusters(c.ctx)
	for _, cluster := range all {
		found(cluster.Name, slices.Sorted(slices.Values(cluster.Addresses)))
	}
	return err
}

func tokenRecord(c recordClient, number, _ int) record {
	const year = 365 * 24 * time.Hour
	t := api.NewToken{Name: fmt.Sprintf("records-%d", number), Role: "publish", TTLSeconds: year.Seconds()}
	return record{name: t.Name, value: t.Role + ", expires: true",
		set:    func() error { return errorOf(c.AddToken(c.ctx, t)) },
		remove: func() error { return errorOf(c.RemoveToken(c.ctx, t.Name)) }}
}

func listTokens(c recordClient, found foundFunc) error {
	all, err := c.Tokens(c.ctx)
	for _, t := range all {
		found(t.Name, fmt.Sprintf("%s, expires: %t", t.Role, t.Ends != nil))
	}
	return err
}

func grantRecord(c recordClient, number, variant int) record {
	g := api.Grant{Who: "cert:" + recordName(number), Permissions: api.Permissions{
		Publish: []string{recordName(variant)}, Subscribe: []string{recordHub}, Manage: []string{recordName(number)}}}
	return record{name: g.Who, value: g.Permissions,
		set:    func() error { return errorOf(c.SetGrant(c.ctx, g, false)) },
		remove: func() error { return c.revokeGrant(g.Who) }}
}

// revokeGrant removes a grant even if that widens access.
func (c recordClient) revokeGrant(who string) error {
	return errorOf(c.RevokeGrantWith(c.ctx, who, false, client.RemovalOptions{AllowWidening: true}))
}

func listGrants(c recordClient, found foundFunc) error {
	all, err := c.Grants(c.ctx)
	for _, g := range all {
		if strings.Contains(g.Who, check.RecordPrefix) { // the run has a grant of its own
			found(g.Who, g.Permissions)
		}
	}
	return err
}

func revocationRecord(c recordClient, number, _ int) record {
	r := api.Revocation{ID: fmt.Sprintf("%032x", number), Who: "cert:" + recordName(number)}
	return record{name: r.ID, value: r.Who,
		set: func() error { return errorOf(c.RevokeCertificate(c.ctx, r, false)) }}
}

func listRevocations(c recordClient, found foundFunc) error {
	all, err := c.AccessPolicy(c.ctx)
	for _, r := range all.Revoked {
		found(r.ID, r.Who)
	}
	return err
}
