package workload

import (
	"context"
	"errors"
	"fmt"
	"regexp"

	"floe/scripts/suite/check"
	"floe/transport/http/api"
)

// item is a part of a site's replicated state that the programs need.
type item struct{ site, kind, name string }

func (f *flow) topicItem() item  { return item{f.site, check.TopicItem, f.topic} }
func (f *flow) feederItem() item { return item{f.feederSite, check.TopicItem, f.feeder} }
func (f *flow) linkItem() item   { return item{f.feederSite, check.LinkItem, f.feeder} }

func (f *flow) subscriptionItem() item { return item{f.site, check.SubscriptionItem, f.subscriber()} }

func tableItem(site string) item { return item{site, check.TableItem, site} }

func (p *Programs) recordItem(kind check.RecordKind, i item, value uint64) {
	p.record(check.ProgramRecord{Kind: kind, Site: i.site, Item: i.kind, Name: i.name, Number: value}, p.Records.Now())
}

// Deploy adds a quiet durable flow and a new route table to a site, and publishes a round.
func (p *Programs) Deploy(ctx context.Context, site string) error {
	if managed := p.Managed[site]; managed != nil {
		_ = managed.changeAll(ctx, p.Members(site)) // a record that an earlier procedure lost cannot be removed
	}

	f := p.durableFlow(site, fmt.Sprint(len(p.quiet)))
	p.quiet = append(p.quiet, f)
	if err := p.listen(f, true); err != nil {
		return err
	}
	if err := p.createTarget(ctx, f); err != nil {
		return err
	}
	if err := errors.Join(p.createLink(ctx, f), p.loadTable(ctx, site), p.awaitReplicas(ctx)); err != nil {
		return err
	}
	p.PublishRound()
	return nil
}

// Repair audits the sites and creates what is missing. It calls beforeLinks once the targets of all links exist.
func (p *Programs) Repair(ctx context.Context, beforeLinks func() error) error {
	if err := p.Audit(ctx); err != nil {
		return err
	}
	for _, f := range p.flows() {
		if err := p.createTarget(ctx, f); err != nil {
			return err
		}
	}
	if err := beforeLinks(); err != nil {
		return err
	}
	var errs []error
	for _, f := range p.flows() {
		errs = append(errs, p.createLink(ctx, f))
	}
	for _, s := range p.Sites {
		if found := p.present[tableItem(s.Name)]; found == 0 || found != p.tables[s.Name] {
			errs = append(errs, p.loadTable(ctx, s.Name))
		}
	}
	return errors.Join(append(errs, p.awaitReplicas(ctx))...)
}

// Audit records the value that each item has now.
func (p *Programs) Audit(ctx context.Context) error {
	p.present = map[item]uint64{}
	var items []item
	for _, s := range p.Sites {
		err := p.request(ctx, s.Name, func(_ Node, c *topicClient) error { return p.readItems(ctx, s.Name, c) })
		if err != nil {
			return fmt.Errorf("read the state of %s: %w", s.Name, err)
		}
		if err := p.auditRecords(ctx, s.Name); err != nil {
			return err
		}
		items = append(items, tableItem(s.Name))
	}
	for _, f := range p.flows() {
		items = append(items, f.topicItem(), f.subscriptionItem())
		if f.feeder != "" {
			items = append(items, f.feederItem(), f.linkItem())
		}
	}
	for _, i := range items {
		p.recordItem(check.ItemFound, i, p.present[i])
	}
	return nil
}

func (p *Programs) auditRecords(ctx context.Context, site string) error {
	managed := p.Managed[site]
	if managed == nil {
		return nil
	}

	for _, n := range p.Members(site) {
		if err := Retry(ctx, func() error { return managed.Read(ctx, n) }); err != nil {
			return fmt.Errorf("read the records on %s: %w", n.Name, err)
		}
	}
	return nil
}

var routedPort = regexp.MustCompile(`:(\d+)\n`)

func (p *Programs) readItems(ctx context.Context, site string, c *topicClient) error {
	graph, err := c.Graph(ctx)
	if err != nil {
		return err
	}
	for _, t := range graph.Topics {
		p.present[item{site, check.TopicItem, t.Name}] = t.ID
	}
	subscribers, err := c.Subscribers(ctx)
	if err != nil {
		return err
	}
	for _, s := range subscribers {
		p.present[item{site, check.SubscriptionItem, s.Identity}] = 1
	}
	for _, l := range graph.Links {
		p.present[item{site, check.LinkItem, l.From}] = 1
	}
	table, err := c.Routes(ctx)
	if m := routedPort.FindStringSubmatch(string(table)); m != nil {
		p.present[tableItem(site)] = tableOf(m[1])
	}
	return err
}

// createTarget creates the topic and the subscription of a flow, unless the latest audit found them.
func (p *Programs) createTarget(ctx context.Context, f *flow) error {
	if err := p.createTopic(ctx, f.topicItem()); err != nil || p.present[f.subscriptionItem()] != 0 {
		return err
	}
	if err := p.subscribe(ctx, f, false); err != nil {
		return fmt.Errorf("subscribe to %s: %w", f.topic, err)
	}
	p.recordItem(check.ItemMade, f.subscriptionItem(), 1)
	return nil
}

func (p *Programs) createTopic(ctx context.Context, i item) error {
	if p.present[i] != 0 {
		return nil
	}
	return p.request(ctx, i.site, func(_ Node, c *topicClient) error {
		t, err := c.Create(ctx, i.name)
		if kindOf(err) == api.TopicExists { // an earlier attempt took effect
			t, err = c.Topic(ctx, i.name)
		}
		if err != nil {
			return fmt.Errorf("create %s: %w", i.name, err)
		}
		p.recordItem(check.ItemMade, i, t.ID)
		return nil
	})
}

// createLink links a flow's feeder to its topic, unless the latest audit found both the link and its target.
func (p *Programs) createLink(ctx context.Context, f *flow) error {
	intact := p.present[f.linkItem()] != 0 && p.present[f.topicItem()] != 0
	if f.feeder == "" || intact {
		return nil
	}
	if err := p.createTopic(ctx, f.feederItem()); err != nil {
		return err
	}
	return p.request(ctx, f.feederSite, func(_ Node, c *topicClient) error {
		_, err := c.Link(ctx, api.NewLink{From: f.feeder, To: f.topic, Cluster: f.site})
		if err != nil && kindOf(err) != api.LinkExists {
			return fmt.Errorf("link %s: %w", f.feeder, err)
		}
		p.recordItem(check.ItemMade, f.linkItem(), 1)
		return nil
	})
}

func (p *Programs) loadTable(ctx context.Context, site string) error {
	p.tables[site]++
	text := fmt.Sprintf("newrt|start\nmse|%d|-1|%s:%d\nnewrt|end|1\n", routedType, p.Host, tablePorts+p.tables[site])
	return p.request(ctx, site, func(_ Node, c *topicClient) error {
		if _, err := c.LoadRoutes(ctx, text, nil); err != nil {
			return fmt.Errorf("load the routes of %s: %w", site, err)
		}
		p.recordItem(check.ItemMade, tableItem(site), p.tables[site])
		return nil
	})
}

// awaitReplicas brings the local replica of every member up to date, with a linearizable read.
func (p *Programs) awaitReplicas(ctx context.Context) error {
	for _, s := range p.Sites {
		for _, n := range p.Members(s.Name) {
			c := newClient(n)
			err := Retry(ctx, func() error {
				_, err := c.Graph(ctx)
				return err
			})
			c.Close()
			if err != nil {
				return fmt.Errorf("read through %s: %w", n.Name, err)
			}
		}
	}
	return nil
}
