package workload

import (
	"context"
	"fmt"
	"slices"

	"floe/transport/ice/proto"
)

// ClusterName stands for a DNS name that resolves to all machines in service.
const ClusterName = "cluster.floe.test"

// keepProxy retrieves the proxy of a site's long-running publisher, which never asks for another.
func (p *Programs) keepProxy(ctx context.Context, site string) error {
	f := p.mainFlow(site)
	return p.request(ctx, site, func(n Node, _ *topicClient) error {
		conn, err := n.dialIce()
		if err != nil {
			return err
		}
		defer conn.Close()
		topic, err := conn.TopicProxy(f.topic, Patience)
		if err == nil {
			f.firstProxy, err = conn.Publisher(topic.Identity, Patience)
		}
		return err
	})
}

// PublishByFirstProxy publishes an event with the proxy from the start of the run.
func (p *Programs) PublishByFirstProxy(ctx context.Context, site string) error {
	f := p.mainFlow(site)
	for _, n := range p.Members(site) {
		leadsToNode := func(e proto.Endpoint) bool {
			return (e.Host == ClusterName || e.Host == n.IceHost) && int(e.Port) == n.IcePort
		}
		if !slices.ContainsFunc(f.firstProxy.Endpoints, leadsToNode) {
			continue
		}
		return Retry(ctx, func() error {
			publisher := localPublisher{programs: p, site: site, node: n}
			defer publisher.disconnect()
			if err := publisher.connect(); err != nil {
				return err
			}
			publisher.objects[f.topic] = f.firstProxy.Identity
			return publisher.send(f.topic, f)
		})
	}
	return fmt.Errorf("the proxy of a long-running publisher leads to no machine in service: %v", f.firstProxy.Endpoints)
}
