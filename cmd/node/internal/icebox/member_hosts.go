package icebox

import (
	"context"
	"encoding/json"
	"errors"
	"net/netip"
	"os"
	"slices"
	"time"

	"floe/cluster"
	"floe/cluster/atomicfile"
	"floe/cluster/logstore"
	"floe/cluster/wake"
	"floe/fsm"
)

const (
	// hostsFile, in the data directory, holds replicaHosts.known.
	hostsFile = "ice-hosts.json"
	// maxFormerHosts is how many hosts of former members a replica remembers.
	maxFormerHosts = 256
)

// namedVoters are the voters according to a listed replica. They are admitted until this node's state is as recent as
// that replica's. Otherwise a new replica would refuse an unlisted leader, and so never learn that it is a member.
type namedVoters struct {
	hosts   []netip.Addr
	applied uint64
}

// hello has the fields of the peer call "cluster.hello" that askForVoters needs.
type hello struct {
	ID      string            `json:"id"`
	Cluster string            `json:"cluster,omitempty"`
	State   logstore.Phase    `json:"state,omitempty"`
	Applied uint64            `json:"applied,omitempty"`
	Voters  map[string]string `json:"addresses,omitempty"`
}

// askForVoters records the voters that the listed replica at address names, if it responds as a member.
func (h *replicaHosts) askForVoters(ctx context.Context, node *cluster.Node, entry, address string) {
	ctx, cancel := context.WithTimeout(ctx, lookUpTimeout)
	defer cancel()
	request, _ := json.Marshal(hello{ID: node.ID()}) // cannot fail for strings
	body, err := node.Ask(ctx, address, "cluster.hello", request)
	if err != nil {
		return
	}
	var reply hello
	err = json.Unmarshal(body, &reply)
	ours := node.Identity().ClusterID
	otherCluster := ours != "" && reply.Cluster != ours
	if err != nil || otherCluster || reply.State != logstore.Member {
		return
	}
	voters := namedVoters{applied: reply.Applied}
	for _, voter := range reply.Voters {
		voters.hosts = append(voters.hosts, h.lookUp(ctx, voter)...)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.named[entry] = voters
}

// setMembers records the members' hosts in the state at an index. It returns the hosts of past and present members.
func (h *replicaHosts) setMembers(members []netip.Addr, applied uint64) []netip.Addr {
	h.mu.Lock()
	defer h.mu.Unlock()
	former := slices.DeleteFunc(slices.Clone(h.known), func(ip netip.Addr) bool { return slices.Contains(members, ip) })
	former = former[max(0, len(former)-maxFormerHosts):]
	h.members = members
	h.applied = applied
	h.known = append(former, members...)
	return h.known
}

// memberRecorder copies the members' hosts from the cluster's state to a replicaHosts and to hostsFile.
type memberRecorder struct {
	hosts *replicaHosts
	path  string

	saved      []netip.Addr
	resolved   map[string][]netip.Addr // by a member's peer address
	resolvedAt time.Time
}

// newMemberRecorder adds the hosts in the file at path to hosts. The replica can serve without that file.
func newMemberRecorder(hosts *replicaHosts, path string) *memberRecorder {
	r := &memberRecorder{hosts: hosts, path: path}
	text, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(text, &r.saved)
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		hosts.log.Warn("cannot read the hosts of former members, so they are refused", "file", path, "error", err)
		r.saved = nil
	}
	hosts.mu.Lock()
	defer hosts.mu.Unlock()
	hosts.known = r.saved
	return r
}

// run records each change of the members until ctx is done.
func (r *memberRecorder) run(ctx context.Context, node *cluster.Node) {
	for ctx.Err() == nil {
		changed := node.Changed()
		r.record(ctx, node.View())
		wake.After(ctx, replicaNamesExpire, changed)
	}
}

func (r *memberRecorder) record(ctx context.Context, view *fsm.View) {
	known := r.hosts.setMembers(r.resolve(ctx, view.Members), view.Index)
	if slices.Equal(known, r.saved) {
		return
	}
	err := atomicfile.Replace(r.path, func(f *os.File) error { return json.NewEncoder(f).Encode(known) })
	if err == nil {
		r.saved = known
		return
	}
	withheld, ok := r.hosts.logged.May(hostsFile, netip.Addr{}, time.Now())
	if ok {
		r.hosts.log.Warn("cannot save the hosts of the members yet", "error", err, "suppressed", withheld)
	}
}

// resolve returns the hosts of members, sorted. If a lookup fails, the earlier result stays valid.
func (r *memberRecorder) resolve(ctx context.Context, members []fsm.Member) (hosts []netip.Addr) {
	expired := time.Since(r.resolvedAt) >= replicaNamesExpire
	if expired {
		r.resolvedAt = time.Now()
	}
	resolved := map[string][]netip.Addr{}
	for _, m := range members {
		address := m.Address("peer")
		ips, tried := r.resolved[address]
		if expired || !tried {
			limited, cancel := context.WithTimeout(ctx, lookUpTimeout)
			found := r.hosts.lookUp(limited, address)
			cancel()
			if len(found) > 0 {
				ips = found
			}
		}
		resolved[address] = ips
		hosts = append(hosts, ips...)
	}
	r.resolved = resolved
	slices.SortFunc(hosts, netip.Addr.Compare)
	return slices.Compact(hosts)
}
