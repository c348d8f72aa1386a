// Package membership changes who is in a cluster: bootstrap, join, rejoin, promotion, leave, removal and leadership
// transfer. It has one type for each role. [Joiner] takes a node into a cluster, [Leader] decides on changes while the
// node leads, and [Member] sends requests to the leader and notices the node's own removal. Start reading at
// [Joiner.Begin].
package membership

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/internal/advice"
	"floe/cluster/internal/discovery"
	"floe/cluster/internal/gossip"
	"floe/cluster/internal/health"
	"floe/cluster/internal/lifecycle"
	"floe/cluster/internal/rpc"
	"floe/cluster/logstore"
	"floe/cluster/wake"
	"floe/fsm"
)

// Settings holds the fields of cluster.Config that concern membership.
type Settings struct {
	Join                          []string
	BootstrapExpect               int
	Rejoin, NonVoter, JoinByToken bool
	ReplaceMember, MoveVotes      bool
	RouteStandby                  bool
	CheckFormerCluster            bool
	JoinToken, Program, Instance  string
}

func (s Settings) replacesMember() bool { return s.Rejoin || s.ReplaceMember }

// JoinRequest asks a cluster to admit a node. A join takes two requests. The first has incarnation 0 and changes
// nothing: the leader only checks it and issues an incarnation. The second carries that incarnation and adds the node.
type JoinRequest struct {
	ID          string `json:"id"`
	Nonce       string `json:"nonce"`
	Cluster     string `json:"cluster,omitempty"` // the cluster to join; "" for any
	Incarnation uint64 `json:"incarnation,omitempty"`
	Address     string `json:"address"`
	NonVoter    bool   `json:"non_voter,omitempty"`
	Program     string `json:"program,omitempty"`
	Supports    uint32 `json:"supports"`
	Forwarded   bool   `json:"forwarded,omitempty"`
	Token       string `json:"token,omitempty"`
	// Keys prove which gossip keys the node has; see checkKeys.
	Keys []gossip.KeyProof `json:"keys,omitempty"`
	// From names the user who told the node to join. It is "" if the node joins by itself.
	From string `json:"from,omitempty"`
	// Replace asks the leader to remove a dead member with this id. It is ignored before cluster version 4.
	Replace bool `json:"replace,omitempty"`
	// Term and Applied, unless they are 0, date the request: a member reported them just before it was sent. A copy that
	// arrives after a later removal is refused, because it could undo that removal.
	Term    uint64 `json:"term,omitempty"`
	Applied uint64 `json:"applied,omitempty"`
	// Restored is set by a node that holds a restored backup.
	Restored *fsm.KeepAccess `json:"restored,omitempty"`
}

// claim returns the text that a joining node signs with its gossip keys. It names the process and its address, so an
// eavesdropper cannot reuse the proof.
func (r JoinRequest) claim() string {
	return fmt.Sprintf("floe join %s %s %q %d", r.ID, r.Nonce, r.Address, r.Incarnation)
}

// JoinReply is a leader's acceptance of a JoinRequest.
type JoinReply struct {
	Cluster     string            `json:"cluster"`
	Version     uint32            `json:"version"`
	Incarnation uint64            `json:"incarnation"`
	Leader      string            `json:"leader"`
	Addresses   map[string]string `json:"addresses"`
}

// Joiner makes a node bootstrap or join a cluster. Set the exported fields before the first use.
type Joiner struct {
	lifecycle.Process
	Settings
	Life     *lifecycle.Machine
	Peers    *discovery.Service
	Keys     *gossip.Ring
	Problems *health.Problems
	// CallAddress calls another node by address.
	CallAddress rpc.CallFunc
	// Wipe deletes the node's Raft data and empties its state.
	Wipe func() error
	// Backup identifies the backup that was restored into this new node's directory, or is "". InstallBackup makes it the
	// node's state, in place of the command that it is given.
	Backup        string
	InstallBackup func(fsm.Init) error
	// Acceptances carries a cluster's acceptance from Enter to Begin or Idle. It must be unbuffered.
	Acceptances chan Acceptance

	token, requester atomic.Pointer[string]
	resumeAt         atomic.Pointer[string]         // see Resume
	restored         atomic.Pointer[fsm.KeepAccess] // see Bring
	claim            atomic.Pointer[claim]          // see NoteHello
	rival            atomic.Pointer[rival]          // see noteRival
	// sawCluster is set, if Rejoin is, once a node in the join list has reported a cluster. This node then never
	// bootstraps one.
	sawCluster atomic.Bool
	// sharedVersion is the newest cluster version that the nodes support with which this process bootstraps, or 0.
	sharedVersion atomic.Uint32
	survey        survey

	mu      sync.Mutex
	promise promise
}

// Acceptance tells the node's main goroutine to enter a cluster that has accepted the node.
type Acceptance struct {
	reply JoinReply
	done  chan error
}

// UseToken replaces Settings.JoinToken.
func (j *Joiner) UseToken(token string) { j.token.Store(&token) }

// Begin makes a new node bootstrap a cluster, or join the one that its join list leads to. It returns once the node has
// left the state New, or ctx is done.
func (j *Joiner) Begin(ctx context.Context) error {
	if len(j.Join) == 0 {
		return j.beginAlone(ctx)
	}
	backoff := wake.Backoff{Min: discovery.MinInterval, Max: discovery.MaxInterval}
	for attempt := 1; ctx.Err() == nil; attempt++ {
		if done, err := j.tryBegin(ctx, attempt); done || err != nil {
			return err
		}
		if j.awaitsSurvivors() { // this wait is normal, and the bootstrap should follow it at once
			backoff.Reset()
			attempt = 0
		}
		select {
		case acceptance := <-j.Acceptances:
			acceptance.done <- j.accept(acceptance.reply)
			return nil
		case <-time.After(backoff.Next()):
		case <-ctx.Done():
		}
	}
	return nil
}

// startGrace is how long a node waits for the others to start before it logs a warning.
const startGrace = 30 * time.Second

func (j *Joiner) tryBegin(ctx context.Context, attempt int) (done bool, err error) {
	probes := j.Peers.Probe(ctx, j.Join, discovery.Hello.CanAdmit)
	for i, p := range probes {
		probes[i].Hello.Address = p.Address // the name that the node advertises may not resolve yet
		if j.Rejoin && p.Hello.Cluster != "" && !j.hasOtherState(p.Hello) {
			j.sawCluster.Store(true)
		}
	}
	if j.survey.record(findingOf(probes, len(j.Join)), time.Now()) {
		j.Life.ConditionChanged()
	}
	hellos := discovery.Responses(probes)
	if err := cmp.Or(j.Peers.CheckIDUnused(hellos), discovery.CheckReleases(hellos...)); err != nil {
		return false, err
	}
	problem, level := j.DescribeWait(probes, attempt), hclog.Info
	rejected := slices.ContainsFunc(probes, func(p discovery.Probe) bool { return rpc.Listening(p.Err) })
	allWaiting := j.BootstrapExpect == 0 && attempt >= quietAttempts && allNew(probes)
	if time.Since(j.Started) > startGrace || len(probes) == 0 || rejected || allWaiting {
		level = hclog.Warn
	}
	defer func() {
		if !done && err == nil {
			j.Problems.SetAt(level, "join", problem)
		}
	}()
	if conflict := j.backupConflict(hellos); conflict != "" {
		problem = conflict
		level = hclog.Warn
		return false, nil
	}
	early := j.awaitsSurvivors() // before the claim is read, so that none is missed
	claimed := j.unlistedClaim(hellos)
	if claimed != nil && !slices.ContainsFunc(hellos, discovery.Hello.TakesJoins) {
		problem, level = claimed.describeWait(), hclog.Warn
	}
	for _, h := range hellos {
		if !h.TakesJoins() {
			continue
		}
		accepted, err := j.request(ctx, h.Address, JoinRequest{Term: h.Term, Applied: h.Applied})
		switch code := rpc.CodeOf(err); {
		case err == nil:
			return true, j.accept(accepted)
		case code == rpc.CodeDuplicate && !j.replacesMember():
			return false, &discovery.DuplicateIDError{Detail: rpc.DuplicateDetail(err)}
		case code == rpc.CodeVersion, code == rpc.CodeOtherCluster, code == rpc.CodeKeys:
			return false, fmt.Errorf("node %q, data directory %s: %s refused: %w", j.ID, j.Dir, h.Address, err)
		case code != rpc.CodeNoQuorum:
			level = hclog.Warn
		}
		problem = fmt.Sprintf("can't join through %s yet: %v", h.Address, err)
		if rpc.CodeOf(err) == rpc.CodeToken {
			problem += "; this node does not read --join-token-file again, so after you replace that file, restart it or run floe join"
		}
	}
	if j.Rejoin && len(hellos) < len(probes) {
		return false, nil // an unresponsive node may hold the cluster's data
	}
	if early || claimed != nil {
		return false, nil
	}
	return j.tryBootstrap(ctx, hellos)
}

// Idle waits while the node is in the state Left or Removed. It returns once a cluster has accepted the node or, with
// --rejoin, when it is time for the next attempt to rejoin.
func (j *Joiner) Idle(ctx context.Context) error {
	var retry <-chan time.Time
	if j.Life.MayRejoin() {
		accepted, err := j.requestFromMembers(ctx, 0)
		if err == nil {
			err = j.keepNewerState(accepted.Cluster)
		}
		if err == nil {
			return j.accept(accepted)
		}
		j.Problems.Set("join", "cannot rejoin the cluster yet: "+err.Error())
		retry = time.After(discovery.MaxInterval)
	}
	select {
	case acceptance := <-j.Acceptances:
		if err := j.keepNewerState(acceptance.reply.Cluster); err != nil {
			acceptance.done <- err
			return nil // the node stays idle
		}
		err := j.accept(acceptance.reply)
		acceptance.done <- err
		return err
	case err := <-j.Life.Failed():
		return err
	case <-retry:
	case <-ctx.Done():
	}
	return nil
}

// Apply asks the cluster at address whether it would admit this node, on behalf of a user. It changes nothing; pass the
// reply to Enter to join.
func (j *Joiner) Apply(ctx context.Context, address, requester string) (JoinReply, error) {
	j.requester.Store(&requester)
	if hello, err := j.Peers.HelloAt(ctx, address, j.PollTimeout); err == nil { // the request reports a failure
		if err := discovery.CheckReleases(hello); err != nil {
			return JoinReply{}, err
		}
	}
	accepted, err := j.request(ctx, address, JoinRequest{})
	if rpc.CodeOf(err) == rpc.CodeDuplicate {
		err = rpc.Refuse(rpc.CodeDuplicate, "%v; if it is permanently gone, run `floe remove %s` there first",
			err, j.ID)
	}
	return accepted, err
}

// Resume makes Enrol try again now, on behalf of a user, and also through the member at address.
func (j *Joiner) Resume(address, requester string) {
	j.requester.Store(&requester)
	j.resumeAt.Store(&address)
	j.Life.Changed.Fire()
}

// Enter hands the reply from Apply to Begin or Idle, whichever is running, and waits until the node is in the state
// Joining.
func (j *Joiner) Enter(ctx context.Context, accepted JoinReply) error {
	acceptance := Acceptance{accepted, make(chan error, 1)}
	select {
	case j.Acceptances <- acceptance:
		return <-acceptance.done
	case <-ctx.Done():
		return ctx.Err()
	}
}

// accept deletes the old Raft data and moves to the state Joining. A crash in between leaves the node New or Left.
func (j *Joiner) accept(r JoinReply) error {
	if err := j.Life.Detach(); err != nil {
		return err
	}
	if err := j.Wipe(); err != nil {
		return fmt.Errorf("clear data directory %s: %w", j.Dir, err)
	}
	j.resumeAt.Store(nil)
	j.Peers.ResetVerified()
	j.Peers.Book.Told(r.Addresses)
	j.Problems.Set("join", "")
	j.Problems.Set("idle", "")
	j.Log.Info("accepted by a cluster", "cluster", r.Cluster, "incarnation", r.Incarnation)
	return j.Life.Accept(r.Cluster, r.Incarnation)
}

// Enrol sends the second JoinRequest, which carries the issued incarnation, until the node leaves the state Joining.
func (j *Joiner) Enrol(ctx context.Context) {
	defer j.Problems.Set("join", "") // a request may fail after the node has become a member
	defer j.Bring(nil)
	backoff := wake.Backoff{Min: discovery.MinInterval, Max: discovery.MaxInterval}
	for j.Life.State() == lifecycle.Joining {
		_, err := j.requestFromMembers(ctx, j.Life.Incarnation())
		switch {
		case ctx.Err() != nil:
			return
		case rpc.CodeOf(err) == rpc.CodeDuplicate:
			j.Life.Fail(&discovery.DuplicateIDError{Detail: rpc.DuplicateDetail(err), Bound: true})
			return
		case err != nil:
			j.Problems.Set("join", "cannot join the cluster yet: "+err.Error()+"; floe join HOST:PORT tries another address or token")
		default:
			j.Problems.Set("join", "")
		}
		changed := j.Life.Changed.Next()
		if j.Life.State() != lifecycle.Joining || !wake.After(ctx, backoff.Next(), changed) {
			return
		}
	}
}

// requestFromMembers sends a request to join this node's own cluster to each node that responds to a hello, until one
// accepts it.
func (j *Joiner) requestFromMembers(ctx context.Context, incarnation uint64) (reply JoinReply, err error) {
	err = errors.New("no member's address is known")
	cluster := j.Life.Cluster()
	canAdmit := func(h discovery.Hello) bool { return h.CanAdmit() && h.Cluster == cluster }
	join := j.Join
	if address := j.resumeAt.Load(); address != nil {
		join = append(slices.Clip(join), *address)
	}
	probes := j.Peers.Probe(ctx, j.Peers.SearchTargets(join), canAdmit)
	for _, p := range probes {
		if p.Err != nil {
			if rpc.CodeOf(err) == "" { // a member's refusal explains more
				err = p.Err
			}
			continue
		}
		r := JoinRequest{Cluster: cluster, Incarnation: incarnation, Term: p.Hello.Term, Applied: p.Hello.Applied}
		if reply, err = j.request(ctx, p.Address, r); err == nil {
			j.Peers.Book.Told(reply.Addresses)
			break
		}
		if rpc.CodeOf(err) == rpc.CodeDuplicate {
			break
		}
	}
	return reply, explainRestored(err, cluster, discovery.Responses(probes))
}

// explainRestored adds the remedy to a failure to rejoin cluster, if it has no leader and a restored cluster responds.
func explainRestored(err error, cluster string, hellos []discovery.Hello) error {
	alive := slices.ContainsFunc(hellos, func(h discovery.Hello) bool { return h.Cluster == cluster && h.CanAdmit() })
	if err == nil || alive {
		return err
	}
	for _, h := range hellos {
		if h.State == logstore.Member && h.Cluster != cluster && h.Backup != "" {
			return fmt.Errorf("%w; node %s is in cluster %s, which was restored from a backup. If that replaces this node's "+
				"cluster, run floe restore here with the same file, or start on an empty data directory %s",
				err, h.ID, h.Cluster, advice.WithJoin)
		}
	}
	return err
}

// request adds the description of this node to r, and sends it.
func (j *Joiner) request(ctx context.Context, address string, r JoinRequest) (JoinReply, error) {
	ctx, cancel := context.WithTimeout(ctx, rpc.Timeout)
	defer cancel()
	r.ID, r.Nonce, r.Address = j.ID, j.Nonce, j.Address
	r.NonVoter, r.Program, r.Supports = j.NonVoter, j.Program, fsm.ProgramVersion
	r.Token, r.From = *cmp.Or(j.token.Load(), &j.JoinToken), *cmp.Or(j.requester.Load(), new(""))
	r.Replace = j.replacesMember() && j.Life.State() == lifecycle.New
	r.Restored = j.restored.Load()
	r.Keys = j.Keys.Proofs(r.claim())
	reply, err := rpc.Invoke[JoinReply](ctx, j.CallAddress, address, "cluster.join", r)
	if rpc.CodeOf(err) == rpc.CodeKeys {
		if _, readErr := logstore.ReadKeys(j.Dir); readErr == nil {
			err = rpc.Refuse(rpc.CodeKeys, "%v. The keys in gossip-keys.json of %s override the flag: "+
				"remove that file first", err, j.Dir)
		}
	}
	return reply, err
}

// quietAttempts is how many attempts (about 3 s) a new node makes to join before it reports a problem. It reports one
// at once if a node in its join list neither responds nor is starting.
const quietAttempts = 7

// DescribeWait explains why a new node is in no cluster yet and what to do. It returns "" during a normal, brief wait.
func (j *Joiner) DescribeWait(probes []discovery.Probe, attempt int) string {
	if len(probes) == 0 {
		return fmt.Sprintf("in no cluster yet: the join list names only this node itself (%s); restart it with "+
			"--join HOST:PORT of another node, or without --join to bootstrap a new cluster",
			strings.Join(j.Join, ", "))
	}
	var failed []string
	for _, p := range probes {
		if p.Err != nil && (attempt >= quietAttempts || !rpc.Starting(p.Err)) {
			failed = append(failed, p.Address+" ("+rpc.Explain(p.Err)+")")
		}
	}
	if len(failed) == 0 && attempt < quietAttempts {
		return ""
	}
	text := "in no cluster yet, trying again"
	if len(failed) > 0 {
		text += "; no answer from " + strings.Join(failed, ", ")
	}
	hellos, expect := discovery.Responses(probes), j.BootstrapExpect
	switch {
	case j.sawCluster.Load():
		text += "; a cluster answered earlier, so this node will not bootstrap another"
	case j.Rejoin && expect > 0 && len(hellos)+1 >= expect && len(failed) > 0:
		text += "; with --rejoin, every --join address must answer before a cluster is bootstrapped"
	case expect > 0:
		text += fmt.Sprintf("; found so far: %d of the %d nodes that --bootstrap-expect waits for",
			len(hellos)+1, expect)
		lacksFlag := slices.IndexFunc(hellos, func(h discovery.Hello) bool { return h.Cluster == "" && h.Expect == 0 })
		if lacksFlag >= 0 {
			text += fmt.Sprintf("; node %s counts only if it has --bootstrap-expect %d too", hellos[lacksFlag].ID, expect)
		} else if allNew(probes) {
			text += "; the --join list of each must name all the others"
		}
	case len(hellos) > 0:
		text += fmt.Sprintf("; %d of the --join nodes responded, but none is in a cluster", len(hellos))
		if allNew(probes) {
			return text + fmt.Sprintf("; to form a new cluster, start them with --bootstrap-expect %d", len(hellos)+1)
		}
	}
	for _, h := range hellos {
		if h.Expect != 0 && expect != 0 && h.Expect != expect {
			text += fmt.Sprintf("; node %s has --bootstrap-expect %d and this one %d, and they have to be equal",
				h.ID, h.Expect, expect)
		}
	}
	return text + remedy(probes)
}

// allNew reports whether every probed node responded, and none of them has a cluster.
func allNew(probes []discovery.Probe) bool {
	return !slices.ContainsFunc(probes, func(p discovery.Probe) bool { return p.Err != nil || p.Hello.Cluster != "" })
}

// remedy returns advice on the probes that failed, or "" if all nodes responded or are starting.
func remedy(probes []discovery.Probe) string {
	var listening, missing []string
	for _, p := range probes {
		switch {
		case p.Err == nil, rpc.Starting(p.Err), rpc.WrongPort(p.Err):
		case rpc.Listening(p.Err):
			listening = append(listening, p.Address)
		default:
			missing = append(missing, p.Address)
		}
	}
	const (
		matchFlags = "if it is a node, restart one of the two with matching flags"
		joinOther  = "restart this node with --join and the peer address (HOST:PORT) of a running member"
	)
	switch {
	case len(listening) == 0 && len(missing) == 0:
		return ""
	case len(listening) == 0:
		return "; start a node there, or " + joinOther
	case len(missing) == 0:
		return "; something listens there: " + matchFlags + ", else " + joinOther
	}
	return fmt.Sprintf("; something listens at %s: %s; start a node at %s, or %s",
		strings.Join(listening, ", "), matchFlags, strings.Join(missing, ", "), joinOther)
}
