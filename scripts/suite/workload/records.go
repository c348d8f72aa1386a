package workload

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/scripts/suite/ice"
	"floe/transport/http/api"
	"floe/transport/ice/proto"
)

// Records is the workload that adds, changes and removes records of all recordKinds, and lists them on every node.
type Records struct {
	Log  *history.Log
	Site string
	// Host is the address of the subscriber.
	Host string
	// Neighbor, if not empty, is the peer address of a cluster to register.
	Neighbor string
	TLS      bool
	// MEIDs is set unless other workloads check the versions of the routes.
	MEIDs bool

	kinds      []recordKind
	subscriber *ice.Server
	rounds     int
}

const recordPace = 2 * time.Second

// Setup goes through the whole life of a record of each kind. The cluster must be healthy.
func (r *Records) Setup(ctx context.Context, nodes []Node) error {
	r.kinds = slices.DeleteFunc(slices.Clone(recordKinds), func(k recordKind) bool { return k.possible != nil && !k.possible(r) })
	l, err := net.Listen("tcp", net.JoinHostPort(r.Host, "0"))
	if err != nil {
		return err
	}
	r.subscriber = ice.ServeOrBreak(l, func(*proto.Request) error { return nil })

	c := newClient(nodes[0])
	defer c.Close()
	if _, err := c.SetPolicy(ctx, api.Policy{Pattern: recordHub, Durable: true}); err != nil {
		return fmt.Errorf("set the policy of %s: %w", recordHub, err)
	}
	if _, err := c.Create(ctx, recordHub); err != nil {
		return fmt.Errorf("create %s: %w", recordHub, err)
	}

	for range 4 {
		if err := r.changeAll(ctx, nodes[:1]); err != nil {
			return err
		}
	}
	return nil
}

// Run changes and reads the records until ctx is done.
func (r *Records) Run(ctx context.Context, nodes []Node) {
	var all sync.WaitGroup
	defer all.Wait()

	// The history has the errors.
	for _, n := range nodes {
		all.Go(func() { pace(ctx, recordPace, func() { _ = r.Read(ctx, n) }) })
	}
	pace(ctx, recordPace, func() { _ = r.changeAll(ctx, nodes) })
}

// changeAll makes one round of changes. For each kind, it adds a record, changes that of the previous round, and removes the
// one before that. The first round's records stay, so that no later change hides their loss.
func (r *Records) changeAll(ctx context.Context, nodes []Node) error {
	r.rounds++
	var clients []recordClient
	for _, n := range nodes {
		c := recordClient{newClient(n), ctx, n, r}
		defer c.Close()
		clients = append(clients, c)
	}

	var errs []error
	c := clients[r.rounds%len(clients)]
	change := func(k recordKind, name, value string, request func() error) {
		p := r.Log.Invoke("records-"+r.Site, c.node.Name, check.SetRecordOp, r.key(k), &history.Value{Records: map[string]string{name: value}})
		if err := request(); err != nil {
			p.Info(err.Error())
			errs = append(errs, fmt.Errorf("change the %s %s: %w", k.name, name, err))
			c = clients[(r.rounds+len(errs))%len(clients)]
			return
		}
		p.OK(nil)
	}

	for _, k := range r.kinds {
		added := k.record(c, r.rounds, 1)
		change(k, added.name, recordText(added.value), added.set)

		previous := k.record(c, r.rounds-1, 1)
		changed := k.record(c, r.rounds-1, 2)
		if r.rounds > 1 && recordText(changed.value) != recordText(previous.value) {
			change(k, changed.name, recordText(changed.value), changed.set)
		}
	}
	for _, k := range slices.Backward(r.kinds) {
		if old := k.record(c, r.rounds-2, 2); r.rounds > 3 && old.remove != nil {
			change(k, old.name, "", old.remove)
		}
	}
	return errors.Join(errs...)
}

// Read lists the records of each kind on a node, linearizably.
func (r *Records) Read(ctx context.Context, n Node) error {
	c := recordClient{newClient(n), ctx, n, r}
	defer c.Close()

	for _, k := range r.kinds {
		found := map[string]string{}
		p := r.Log.Invoke("records-"+n.Name, n.Name, check.ListRecordsOp, r.key(k), nil)
		if err := k.list(c, func(name string, value any) { found[name] = recordText(value) }); err != nil {
			p.Fail(err.Error())
			return err
		}
		p.OK(&history.Value{Records: found})
	}
	return nil
}

// Finish reads the records on every node. It then removes what floe status reports: the listeners, which do not respond, and
// its MEIDs, which may have no routes. Other checks report a node that does not serve.
func (r *Records) Finish(ctx context.Context, nodes []Node) {
	for _, n := range nodes {
		_ = r.Read(ctx, n)
	}

	c := newClient(nodes[0])
	defer c.Close()
	_ = Retry(ctx, func() error {
		listeners, err := c.Listeners(ctx)
		if err != nil || len(listeners.Addresses) == 0 {
			return err
		}
		return errorOf(c.RemoveListeners(ctx, listeners.Addresses))
	})

	_ = Retry(ctx, func() error {
		var own []string
		err := listMEIDs(recordClient{c, ctx, nodes[0], r}, func(name string, _ any) {
			if strings.HasPrefix(name, check.RecordPrefix) {
				own = append(own, name)
			}
		})
		if err != nil || len(own) == 0 {
			return err
		}
		return errorOf(c.DeleteMEIDs(ctx, own))
	})
}

func (r *Records) key(k recordKind) string { return r.Site + "/" + k.name }

func recordText(value any) string {
	text, _ := json.Marshal(value) // the values come from the JSON API
	return string(text)
}

// Close stops the subscriber.
func (r *Records) Close() {
	if r.subscriber != nil {
		r.subscriber.Close()
	}
}
