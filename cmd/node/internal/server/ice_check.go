package server

import (
	"cmp"
	"fmt"
	"strings"

	"floe/cluster"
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
