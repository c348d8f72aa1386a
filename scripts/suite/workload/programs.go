package workload

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"floe/scripts/rmrapp"
	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/transport/http/api"
)

// Programs is the workload that runs while an operator works: a publisher on every machine, and for each site Ice
// subscribers and an RMR application. Unlike the other workloads, it follows a cluster to new machines and through a
// loss of history. Only Run may be called concurrently with the other methods.
type Programs struct {
	// Records takes the values of [check.ProgramRecord].
	Records *history.Log
	// Sites holds all machines, of which the programs use those that are InService.
	Sites     []Site
	InService func(node string) bool
	// Host is the address of the subscribers and the applications.
	Host string
	// Managed holds the records of each site that has them. Deploy changes them, and Audit reads them on every member.
	Managed map[string]*Records

	// busy holds the flows that carry events all the time, and quiet those that do so only in PublishRound.
	busy, quiet []*flow
	apps        map[string]*rmrapp.App
	// tables holds the number of each site's newest route table.
	tables map[string]uint64
	// present holds the items that the latest audit found.
	present map[item]uint64
	ports   int
	events  atomic.Uint64
}

const (
	programPace = 200 * time.Millisecond
	// A route table sends routedType to the port tablePorts plus its number. Subscribers listen above subscriberPorts,
	// where no outgoing connection can take the port of one that is away.
	routedType      = 1000
	tablePorts      = 12000
	subscriberPorts = 22000
)

// ErrPermanent is wrapped by an error that ends [Retry].
var ErrPermanent = errors.New("waiting cannot help")

// Retry calls f until it succeeds, fails permanently or ctx is done. It returns the last error from before that.
func Retry(ctx context.Context, f func() error) error {
	err := f()
	for err != nil && !errors.Is(err, ErrPermanent) && ctx.Err() == nil {
		sleep(ctx, attemptPace)
		if next := f(); next == nil || ctx.Err() == nil {
			err = next
		}
	}
	return err
}

// Members returns the machines of a site that are in service.
func (p *Programs) Members(site string) (nodes []Node) {
	for _, s := range p.Sites {
		if s.Name == site {
			nodes = slices.DeleteFunc(slices.Clone(s.Nodes), func(n Node) bool { return !p.InService(n.Name) })
		}
	}
	return nodes
}

// request repeats f on the members of a site in turn until it succeeds.
func (p *Programs) request(ctx context.Context, site string, f func(Node, *topicClient) error) error {
	members, attempts := p.Members(site), 0
	return Retry(ctx, func() error {
		n := members[attempts%len(members)]
		attempts++
		c := newClient(n)
		defer c.Close()
		return f(n, c)
	})
}

// Setup starts the subscribers and applications, and creates what they need. The sites must know each other.
func (p *Programs) Setup(ctx context.Context) error {
	p.apps, p.tables = map[string]*rmrapp.App{}, map[string]uint64{}
	for _, s := range p.Sites {
		err := p.request(ctx, s.Name, func(_ Node, c *topicClient) error {
			_, err := c.SetPolicy(ctx, api.Policy{Pattern: check.DurablePrefix + ">", Durable: true})
			return err
		})
		if err != nil {
			return fmt.Errorf("set the policy of %s: %w", s.Name, err)
		}
		address := net.JoinHostPort(p.Host, "0")
		app, err := rmrapp.Start(rmrapp.Config{Listen: address, Control: address, RouteManager: s.Nodes[0].RTG,
			Every: time.Second})
		if err != nil {
			return err
		}
		p.apps[s.Name] = app
		p.busy = append(p.busy, p.durableFlow(s.Name, "orders"), &flow{site: s.Name, topic: s.Name + "-readings"})
		p.quiet = append(p.quiet, &flow{site: s.Name, topic: s.Name + "-alarms"})
	}
	for _, f := range p.flows() {
		if err := p.listen(f, true); err != nil {
			return err
		}
	}
	if err := p.Repair(ctx, func() error { return nil }); err != nil {
		return err
	}
	for _, s := range p.Sites {
		if err := p.keepProxy(ctx, s.Name); err != nil {
			return err
		}
	}
	return Retry(ctx, func() error {
		for site, app := range p.apps {
			if !app.Ready() {
				return fmt.Errorf("the application of %s has no route table", site)
			}
		}
		return nil
	})
}

func (p *Programs) flows() []*flow { return slices.Concat(p.busy, p.quiet) }

// Run publishes through every machine in service, and watches the applications' tables, until ctx is done.
func (p *Programs) Run(ctx context.Context) {
	var all sync.WaitGroup
	defer all.Wait()
	for _, s := range p.Sites {
		for _, n := range s.Nodes {
			all.Go(func() {
				publisher := localPublisher{programs: p, site: s.Name, node: n}
				defer publisher.disconnect()
				pace(ctx, programPace, func() { publisher.publish(p.busy) })
			})
		}
	}
	pace(ctx, programPace, p.NoteTables)
}

// PublishRound publishes one event on each quiet topic through every machine. A node has no connection to the
// subscriber of such a topic at first, and does not notice early that the target of its link is gone.
func (p *Programs) PublishRound() {
	var all sync.WaitGroup
	defer all.Wait()
	for _, s := range p.Sites {
		for _, n := range s.Nodes {
			all.Go(func() {
				publisher := localPublisher{programs: p, site: s.Name, node: n}
				defer publisher.disconnect()
				publisher.publish(p.quiet)
			})
		}
	}
}

// NoteTables records the table by which each application routes now.
func (p *Programs) NoteTables() {
	for site, app := range p.apps {
		r := check.ProgramRecord{Kind: check.TableHeld, Site: site, Name: app.ID()}
		if groups := app.Lookup(routedType, -1, ""); groups != nil {
			_, port, _ := net.SplitHostPort(groups[0][0])
			r.Number = tableOf(port)
		}
		p.record(r, p.Records.Now())
	}
}

// tableOf returns the number of the table that routes to a port, or 0.
func tableOf(port string) uint64 {
	number, _ := strconv.Atoi(port)
	return uint64(max(0, number-tablePorts))
}

// NoteLostDisk records that a node has lost its spool since the given time.
func (p *Programs) NoteLostDisk(node string, since int64) {
	p.record(check.ProgramRecord{Kind: check.DiskLost, Node: node}, since)
}

// NoteLostChanges records that a site may have lost its changes since the given time.
func (p *Programs) NoteLostChanges(site string, since int64) {
	p.record(check.ProgramRecord{Kind: check.ChangesLost, Site: site}, since)
}

func (p *Programs) record(r check.ProgramRecord, since int64) {
	r.Span = check.Span{Start: since, End: p.Records.Now()}
	p.Records.Write(r)
}

// Close stops the subscribers and the applications.
func (p *Programs) Close() {
	for _, f := range p.flows() {
		if f.server != nil {
			f.server.Close()
		}
	}
	for _, app := range p.apps {
		app.Close()
	}
}
