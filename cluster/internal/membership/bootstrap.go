package membership

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"floe/cluster/internal/advice"
	"floe/cluster/internal/discovery"
	"floe/cluster/internal/lifecycle"
	"floe/cluster/internal/rpc"
	"floe/cluster/logstore"
	"floe/fsm"
)

// promise is a new node's agreement to let one other node bootstrap the cluster, so that --bootstrap-expect cannot
// create two clusters. Until it expires, the node gives no other promise and does not bootstrap. It is not stored.
type promise struct {
	to         string // the nonce of the process that received the promise
	until      time.Time
	collecting bool // this node is collecting promises itself, and gives none
}

// promiseTTL is how long a promise is valid. It is longer than one call of collectPromises can take.
const promiseTTL = 10 * time.Second

type promiseRequest struct {
	ID     string      `json:"id"`
	Nonce  string      `json:"nonce"`
	Backup string      `json:"backup,omitempty"`
	Kept   fsm.Recency `json:"kept,omitzero"`
}

// yieldsTo reports whether another new node bootstraps rather than this one. A node with a restored backup goes first,
// then the node that has kept the newest tokens and grants, and then the node with the smaller id.
func (j *Joiner) yieldsTo(id, backup string, kept fsm.Recency) bool {
	if backup != j.Backup {
		return j.Backup == ""
	}
	if kept != j.Kept() {
		return kept.After(j.Kept())
	}
	return id < j.ID
}

// hasOtherState reports whether this node would lose its restored backup in a cluster with the sender.
func (j *Joiner) hasOtherState(h discovery.Hello) bool {
	hasState := h.TakesJoins() || h.Backup != ""
	return j.Backup != "" && hasState && h.Backup != j.Backup
}

// backupConflict describes the first node that has another state, or returns "".
func (j *Joiner) backupConflict(hellos []discovery.Hello) string {
	for _, h := range hellos {
		if j.hasOtherState(h) {
			return fmt.Sprintf("in no cluster yet: this node holds a restored backup (%s), but node %s at %s has "+
				"another state; to restore, first stop all nodes, then run floe restore on that one with the same file. "+
				"To keep a running cluster instead, run floe remove for this node there, and start it on an empty data directory %s",
				j.Backup, h.ID, h.Address, advice.WithJoin)
		}
	}
	return ""
}

type promiseReply struct {
	Given bool `json:"given"`
}

// ServePromise gives this node's promise to a new node that goes first, unless it has promised another process.
func (j *Joiner) ServePromise(_ context.Context, _ string, r promiseRequest) (promiseReply, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	eligible := j.Life.State() == lifecycle.New && !j.sawCluster.Load() && j.BootstrapExpect > 0 && j.yieldsTo(r.ID, r.Backup, r.Kept)
	free := j.promise.to == "" || j.promise.to == r.Nonce || time.Now().After(j.promise.until)
	if !eligible || !free || j.promise.collecting || j.claim.Load() != nil {
		return promiseReply{}, nil
	}
	j.promise = promise{to: r.Nonce, until: time.Now().Add(promiseTTL)}
	return promiseReply{Given: true}, nil
}

// setCollecting records whether this node is collecting promises. It returns false, and does not start, while a promise
// that this node gave is still valid.
func (j *Joiner) setCollecting(on bool) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	if on && j.promise.to != "" && time.Now().Before(j.promise.until) {
		return false
	}
	j.promise = promise{collecting: on}
	return true
}

// tryBootstrap bootstraps the cluster if this node goes first among the expected new nodes, and the others
// promise to join it.
func (j *Joiner) tryBootstrap(ctx context.Context, hellos []discovery.Hello) (done bool, err error) {
	if j.BootstrapExpect == 0 || j.sawCluster.Load() {
		return false, nil
	}
	others := map[string]discovery.Hello{}
	for _, h := range hellos {
		if h.Cluster != "" || h.WillBootstrap {
			return false, nil // a cluster exists or is about to, so join it
		}
		if h.State != logstore.New || h.Expect != j.BootstrapExpect {
			continue
		}
		if j.yieldsTo(h.ID, h.Backup, h.Kept) {
			return false, nil // that node bootstraps
		}
		others[h.ID] = h
	}
	needed := j.BootstrapExpect - 1
	if len(others) < needed {
		return false, nil
	}
	if started := j.setCollecting(true); !started {
		return false, nil
	}
	defer j.setCollecting(false)
	if enough := j.collectPromises(ctx, others, needed); !enough {
		return false, nil
	}
	version := uint32(fsm.ProgramVersion)
	for _, h := range others {
		version = min(version, h.Supports)
	}
	j.sharedVersion.Store(version)
	return true, j.bootstrap()
}

// collectPromises reports whether enough of the other nodes gave their promise in time.
func (j *Joiner) collectPromises(ctx context.Context, others map[string]discovery.Hello, needed int) bool {
	ctx, cancel := context.WithTimeout(ctx, promiseTTL/4)
	defer cancel()
	given := 0
	for _, h := range others {
		request := promiseRequest{j.ID, j.Nonce, j.Backup, j.Kept()}
		reply, err := rpc.Invoke[promiseReply](ctx, j.CallAddress, h.Address, "cluster.promise", request)
		if err == nil && reply.Given {
			given++
		}
	}
	return given >= needed && ctx.Err() == nil
}

// bootstrap makes this node the first of a new cluster. Raft itself is bootstrapped when it starts in that state.
func (j *Joiner) bootstrap() error {
	cluster := lifecycle.NewUUID()
	j.Problems.Set("join", "")
	j.Log.Info("bootstrapping a new cluster", "cluster", cluster)
	if j.Backup != "" {
		j.Log.Info("starting from a restored backup", "backup", j.Backup)
		init := j.InitCommand()
		init.ClusterID = cluster
		if err := j.InstallBackup(init); err != nil {
			return fmt.Errorf("install the restored backup: %w", err)
		}
	}
	defer j.Bring(nil)
	return j.Life.Bootstrap(cluster)
}

// WillBootstrap reports whether this node is bootstrapping a cluster, or will without another node.
func (j *Joiner) WillBootstrap() bool {
	state := j.Life.State()
	return state == lifecycle.Bootstrapping || state == lifecycle.New && len(j.Join) == 0 && j.claim.Load() == nil
}

// InitCommand returns the first command of a cluster that this node bootstraps.
func (j *Joiner) InitCommand() fsm.Init {
	return fsm.Init{
		ClusterID: j.Life.Cluster(), Instance: j.Instance, Standby: j.RouteStandby, ExpectedVoters: j.BootstrapExpect,
		Version: cmp.Or(j.sharedVersion.Load(), fsm.ProgramVersion),
	}
}

// CheckBootstrapped returns an error until the cluster has reached the number of voters given by --bootstrap-expect. A
// change made earlier might be stored on only one disk.
func CheckBootstrapped(view *fsm.View) error {
	if view.ExpectedVoters == 0 {
		return nil
	}
	return fmt.Errorf("the cluster is bootstrapping: it has %d of the %d voters that it waits for",
		view.Voters(), view.ExpectedVoters)
}
