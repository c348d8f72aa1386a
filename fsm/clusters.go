package fsm

import (
	"slices"

	"floe/topics"
)

// SetGateways records the peer addresses that another cluster reports for itself. It changes nothing unless a cluster
// with that id is registered.
type SetGateways struct {
	ClusterID string   `codec:"id"`
	Gateways  []string `codec:"g"`
}

// ReplaceCluster points a registered cluster, and all links to it, at its successor. The links keep their serials, and
// so their backlogs. The result's Count is the number of links.
type ReplaceCluster struct {
	// Cluster is the successor, under the name of the cluster that it replaces.
	Cluster Peer `codec:"c"`
	// Topics has the successor's id of each linked topic, by name. The ids are not simply kept, because a restored
	// cluster gives those of the topics that were created after its backup to other topics.
	Topics map[string]topics.ID `codec:"t,omitempty"`
}

// Kind implements [Op].
func (SetGateways) Kind() Kind { return KindSetGateways }

// Kind implements [Op].
func (ReplaceCluster) Kind() Kind { return KindReplaceCluster }

func (o SetGateways) apply(d *draft) (Result, error) {
	d.Clusters = slices.Clone(d.Clusters)
	for i := range d.Clusters {
		if d.Clusters[i].ID == o.ClusterID {
			d.Clusters[i].Gateways = o.Gateways
		}
	}
	return Result{}, nil
}

func (o ReplaceCluster) apply(d *draft) (Result, error) {
	old, known := d.Cluster(o.Cluster.Name)
	if !known {
		return Result{}, refuse(ErrNoCluster, o.Cluster.Name)
	}
	if err := d.checkForeign(o.Cluster); err != nil {
		return Result{}, err
	}
	d.Clusters = slices.Clone(d.Clusters)
	for i, p := range d.Clusters {
		if p.ID == old.ID { // a cluster may be registered under several names
			d.Clusters[i] = o.Cluster
			d.Clusters[i].Name = p.Name
		}
	}
	var result Result
	for t := range d.Graph.WithReceivers() {
		for _, l := range t.Links {
			if l.Remote == nil || l.Remote.Cluster == "" || l.Remote.Cluster != old.ID {
				continue
			}
			to := *l.Remote
			to.Cluster, to.Topic = o.Cluster.ID, o.Topics[topics.TopicName(to.Identity)]
			if to.Topic == 0 {
				return Result{}, refusef(ErrChanged, "topic %q has a new link to that cluster; try again", t.Name)
			}
			if _, err := (Link{From: t.Name, Remote: &to, Cost: l.Cost, Replace: true}).apply(d); err != nil {
				return Result{}, err
			}
			result.Count++
		}
	}
	return result, nil
}

// ServerName returns the name that stands for the cluster or Ice server of a link's target. It differs from the category
// of the target's identity if an Ice link was converted to a cluster that is not registered under its instance name.
func (v *View) ServerName(r *topics.Remote) string {
	name := r.Identity.Category
	if named, _ := v.Cluster(name); named.ID == r.Cluster {
		return name
	}
	for _, p := range v.Clusters {
		if p.ID == r.Cluster {
			return p.Name
		}
	}
	return name
}

func (d *draft) checkForeign(p Peer) error {
	if p.ID == d.ClusterID {
		return &Refusal{Kind: ErrCluster, Name: p.Name, Detail: "its addresses lead to this very cluster"}
	}
	return nil
}

func (o SetCluster) apply(d *draft) (Result, error) {
	if err := d.checkForeign(o.Cluster); err != nil {
		return Result{}, err
	}
	if old, known := d.Cluster(o.Cluster.Name); known && old.ID != o.Cluster.ID {
		return Result{}, refuse(ErrCluster, o.Cluster.Name)
	}
	d.Clusters = put(d.Clusters, o.Cluster, func(p Peer) string { return p.Name })
	return Result{}, nil
}

func (o DropCluster) apply(d *draft) (Result, error) {
	peer, known := d.Cluster(o.Name)
	if !known {
		return Result{}, refuse(ErrNoCluster, o.Name)
	}
	isAlias := func(p Peer) bool { return p.ID == peer.ID && p.Name != o.Name }
	remains := d.Version >= Version6 && slices.ContainsFunc(d.Clusters, isAlias)
	for t := range d.Graph.WithReceivers() {
		for _, l := range t.Links {
			if l.Remote != nil && l.Remote.Cluster == peer.ID && (!remains || l.Remote.Identity.Category == o.Name) {
				return Result{}, &Refusal{Kind: ErrInUse, Name: o.Name, Detail: "topic " + t.Name + " has a link there; unlink it first"}
			}
		}
	}
	d.Clusters = slices.DeleteFunc(slices.Clone(d.Clusters), func(p Peer) bool { return p.Name == o.Name })
	return Result{Count: 1}, nil
}
