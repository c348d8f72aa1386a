package discovery

import (
	"fmt"
	"slices"

	"floe/cluster/internal/lifecycle"
	"floe/cluster/logstore"
)

// foreignJoins holds the entries of the join list that led to a member of another cluster when they were last probed.
type foreignJoins map[string]Probe

// update records a round of probes, whose targets need not cover the join list. It returns the problem to report, or "".
func (f foreignJoins) update(join []string, ours string, targets []string, probes []Probe) string {
	for _, target := range targets {
		delete(f, target)
	}
	for _, p := range probes {
		member := p.Err == nil && p.Hello.State == logstore.Member && p.Hello.Cluster != ""
		if member && ours != "" && lifecycle.ClusterUUID(p.Hello.Cluster) != lifecycle.ClusterUUID(ours) && slices.Contains(join, p.Target) {
			f[p.Target] = p
		}
	}
	for _, target := range join {
		if p, found := f[target]; found {
			return fmt.Sprintf("--join %s leads to another cluster (id %s, not %s), so clients may be split between the two; "+
				"correct --join, or stop the cluster that was started by mistake", target, p.Hello.Cluster, ours)
		}
	}
	return ""
}
