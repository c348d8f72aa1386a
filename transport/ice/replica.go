package ice

import (
	"context"
	"fmt"
	"slices"

	"floe/fsm"
	"floe/transport/ice/proto"
	"floe/transport/ice/server"
)

// replica is this node as "icestormadmin replica" sees it. index is its position among the Raft servers, sorted by id.
type replica struct {
	service *Service
	view    *fsm.View
	index   int
}

var nodeType = &server.Interface[*replica]{
	IDs: []string{"::Ice::Object", "::IceStormElection::Node"},
	ID:  "::IceStormElection::Node",
	Operations: map[string]server.Operation[*replica]{
		"nodes": {Mode: proto.ModeIdempotent, Inline: true, Do: (*replica).nodes},
		"query": {Mode: proto.ModeIdempotent, Inline: true, Do: (*replica).query},
	},
}

func nodeName(index int) string { return fmt.Sprintf("node%d", index) }

func indexOf(v *fsm.View, id string) int {
	return slices.IndexFunc(v.Servers, func(s fsm.Server) bool { return s.ID == id })
}

func (svc *Service) locateNode(v *fsm.View, name string) server.Servant {
	i := indexOf(v, svc.config.Node)
	if i < 0 || name != nodeName(i) {
		return nil
	}
	return nodeType.Bind(&replica{service: svc, view: v, index: i})
}

// getReplicaNode returns a null proxy on a single-node cluster, which icestormadmin reports as not replicated.
func (svc *Service) getReplicaNode(_ context.Context, c *server.Call) error {
	v := svc.cluster.View()
	i := indexOf(v, svc.config.Node)
	if i < 0 || len(v.Servers) < 2 {
		return returnProxy(c, proto.Proxy{})
	}
	return returnProxy(c, svc.nodeProxy(v, i))
}

// nodeProxy returns a node's Node proxy, with only that node's endpoints.
func (svc *Service) nodeProxy(v *fsm.View, index int) proto.Proxy {
	id := proto.Identity{Name: nodeName(index), Category: v.Graph.Instance()}
	return proto.NewProxy(id, streams(svc.endpointsOf(v, v.Servers[index].ID))...)
}

func (r *replica) nodes(_ context.Context, c *server.Call) error {
	infos := make([]proto.NodeInfo, len(r.view.Servers))
	for i := range infos {
		infos[i] = proto.NodeInfo{ID: int32(i), Node: forClient(c.Request, r.service.nodeProxy(r.view, i))}
	}
	c.Out = proto.AppendNodeInfos(c.Out, infos, c.In.Encoding())
	return c.In.Finish()
}

// query reports the Raft state as an IceStorm election state. Without a leader, the state is "election" and there is no
// coordinator. Max is the size of the cluster, as in the capture ha-node-query.
func (r *replica) query(_ context.Context, c *server.Call) error {
	manager := proto.NewProxy(proto.Identity{Name: managerName, Category: r.view.Graph.Instance()}, streams(r.service.own)...)
	q := proto.QueryInfo{ID: int32(r.index), Coord: -1, Replica: forClient(c.Request, manager),
		State: proto.NodeElection, Max: int32(len(r.view.Servers))}
	leader, term := r.service.leader()
	q.Group = fmt.Sprintf("%s:%d", r.view.ClusterID, term)
	if i := indexOf(r.view, leader); i >= 0 {
		q.Coord, q.State = int32(i), proto.NodeNormal
	}
	if leader == r.service.config.Node {
		q.Up = r.up()
	}
	c.Out = proto.AppendQueryInfo(c.Out, &q, c.In.Encoding())
	return c.In.Finish()
}

// up lists the other reachable nodes. Only the leader reports them.
func (r *replica) up() []proto.GroupInfo {
	var out []proto.GroupInfo
	for i, s := range r.view.Servers {
		if i != r.index && r.service.live(s.ID) {
			out = append(out, proto.GroupInfo{ID: int32(i)})
		}
	}
	return out
}

func (svc *Service) leader() (string, uint64) {
	if svc.config.Leader == nil {
		return "", 0
	}
	return svc.config.Leader()
}

func (svc *Service) live(id string) bool {
	return id == svc.config.Node || svc.config.Live == nil || svc.config.Live(id)
}
