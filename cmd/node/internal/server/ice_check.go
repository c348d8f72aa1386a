package server

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"floe/cluster"
	"floe/transport/http/api"
	"floe/transport/ice/client"
	"floe/transport/ice/proto"
)

// instanceMismatch returns an error if the node was given an instance name, and the cluster has another.
func (c *Config) instanceMismatch(actual string) error {
	// A node that joins by flags takes the cluster's name, and need not repeat it.
	byFile := c.IceBox && (c.IceService.Replica != nil || len(c.Join) == 0)
	given := cmp.Or(c.IceInstance, cluster.DefaultInstance)
	if actual == "" || given == actual || given == cluster.DefaultInstance && !byFile {
		return nil
	}
	return fmt.Errorf("the instance name is set to %q, but the cluster keeps %q from its first start, so %s/TopicManager "+
		"does not exist: set it back, or start a new cluster", given, actual, given)
}

// CheckInstance returns an error if the node's Ice configuration contradicts the instance name of its cluster.
func (c *Config) CheckInstance(actual string) error {
	if err := c.instanceMismatch(actual); err != nil && c.IceService.Name != "" {
		return fmt.Errorf("%sInstanceName: %w", strings.TrimSuffix(c.IceService.Manager.Name, "TopicManager"), err)
	}
	return nil
}

// clusterInstance returns the cluster's instance name, or "" if the node does not know it yet.
func (n *Node) clusterInstance() string {
	if v := n.cluster.View(); v.ClusterID != "" {
		return v.Graph.Instance()
	}
	return ""
}

// iceWarnings describes the Ice settings that have no effect.
func (n *Node) iceWarnings() []string {
	if err := n.options.instanceMismatch(n.clusterInstance()); err != nil {
		return []string{err.Error()}
	}
	return nil
}

// Undeliverable describes the subscribers and links of an import that a node with c could not send to.
func (c Config) Undeliverable(ctx context.Context, db *api.ImportIceStorm) (lines []string) {
	o := &options{Config: c}
	comm, err := o.openCommunicator(c.IceService.Communicator, nil)
	locator, locatorErr := locatorProxy(o)
	if err != nil || locatorErr != nil { // the node does not start
		return nil
	}
	sender := comm.newClient(client.Config{Locator: locator})
	defer sender.Close(ctx)
	byReason := map[string][]string{}
	for _, r := range db.Receivers {
		d := proto.NewDecoder(r.Proxy, proto.Encoding11)
		p := d.Proxy()
		local := r.Link && !r.Remote && p.Identity.Category == db.Instance
		if err := sender.Lacks(&p); err != nil && !local {
			byReason[err.Error()] = append(byReason[err.Error()], fmt.Sprintf("%q of topic %q", p.Identity.String(), r.Topic))
		}
	}
	for _, reason := range slices.Sorted(maps.Keys(byReason)) {
		lines = append(lines, nameSome("receiver", byReason[reason])+": "+reason)
	}
	return lines
}
