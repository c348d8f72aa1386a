package ice

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/peers"
	"floe/transport/http/api"
)

// linkKind is what a link connects, and how it was made.
type linkKind string

const (
	byFloeLink linkKind = "floe to floe by floe link"
	byAdmin    linkKind = "floe to floe by icestormadmin"
	toStorm    linkKind = "floe to IceStorm"
	byGrid     linkKind = "floe to IceStorm through IceGrid"
	byName     linkKind = "floe to IceStorm by host name"
	fromStorm  linkKind = "IceStorm to floe"
)

// This is the table of docs/use/federation.md. In each cell, the far side is down for a while, so that floe has a durable
// backlog. Meanwhile, a start script tries to link to another server with the far side's name.
func TestEveryKindOfLinkWorksAfterEveryChange(t *testing.T) {
	t.Parallel()
	type kinds = []linkKind
	fromFloe := kinds{byFloeLink, byAdmin, toStorm, byGrid, byName}
	all := append(kinds{fromStorm}, fromFloe...)
	for _, row := range []struct {
		name   string
		change func(*linkedSites)
		// Links recover by themselves, or by the command in the status. The change does not apply to other kinds.
		byItself, byCommand kinds
		// quick is the cell that also runs outside scripts/soak.
		quick linkKind
	}{
		{name: "far side restarts", change: (*linkedSites).restartFar, byItself: all},
		{name: "far nodes are replaced", change: (*linkedSites).replaceFarNode,
			byItself: kinds{byFloeLink, fromStorm}, byCommand: kinds{byAdmin}, quick: fromStorm},
		{name: "far side moves", change: (*linkedSites).moveFar,
			byItself: kinds{fromStorm, byGrid, byName}, byCommand: kinds{byFloeLink, byAdmin, toStorm}, quick: toStorm},
		{name: "a namesake takes the old address", change: (*linkedSites).yieldAddress,
			byItself: kinds{fromStorm, byGrid, byName}},
		{name: "a namesake takes the registered address", change: (*linkedSites).yieldRegisteredAddress, byItself: kinds{byFloeLink}},
		{name: "a namesake takes the old address of an idle link", change: (*linkedSites).yieldAddressWhileIdle, byItself: kinds{byGrid}},
		{name: "registry is down", change: (*linkedSites).stopRegistry, byItself: kinds{byGrid}},
		{name: "registry is frozen", change: (*linkedSites).freezeRegistry, byItself: kinds{byGrid}},
		{name: "registry is empty", change: (*linkedSites).emptyRegistry, byItself: kinds{byGrid}},
		{name: "far side is restored", change: (*linkedSites).restoreFar,
			byItself: kinds{byAdmin, toStorm, fromStorm, byGrid, byName}, byCommand: kinds{byFloeLink}},
		{name: "near side is restored on an empty disk", change: (*linkedSites).restoreNear, byItself: all},
		{name: "near side is restored while it runs", change: (*linkedSites).restoreRunningNear, byItself: fromFloe},
		{name: "near side is rebuilt from its export", change: (*linkedSites).rebuildNear, byItself: fromFloe, quick: byAdmin},
		{name: "backlog expires", change: (*linkedSites).expireBacklog, byItself: fromFloe},
		{name: "cost changes", change: (*linkedSites).changeCost, byItself: all},
		{name: "link is converted", change: (*linkedSites).convert, byItself: kinds{byAdmin}},
	} {
		for _, kind := range slices.Concat(row.byItself, row.byCommand) {
			t.Run(row.name+"/"+string(kind), func(t *testing.T) {
				if kind != row.quick {
					needs.Soak(t, "links")
				}
				t.Parallel()
				l := linkSites(t, kind)
				l.checkFlow()
				row.change(l)
				if slices.Contains(row.byCommand, kind) {
					l.runCommandFromStatus()
				}
				l.checkArrived() // no new event may be needed to move the backlog
				l.checkFlow()
				l.checkNamesakeGotNothing()
			})
		}
	}
}

// linkedSites has a link from Near/A to Far/X, and a namesake that also has a topic Far/X.
type linkedSites struct {
	t                   *testing.T
	kind                linkKind
	cost                int
	near, far, namesake linkSite
	atFar, atNamesake   *peers.Subscriber
	// sent is the sequence number of the next event.
	sent int
}

func linkSites(t *testing.T, kind linkKind) *linkedSites {
	l := &linkedSites{t: t, kind: kind, cost: 5}
	switch kind {
	case toStorm:
		l.near = newFloeSite(t, "Near")
		l.far = newStormSite(t, "Far")
	case byGrid:
		l.near = newFloeSite(t, "Near")
		l.far = newGridSite(t, l.sender())
	case byName:
		l.near = newFloeSite(t, "Near")
		l.far = newNamedSite(t, l.sender())
	case fromStorm:
		l.near = newStormSite(t, "Near")
		l.far = newFloeSite(t, "Far")
		l.farFloe().publishName()
	default:
		l.near = newFloeSite(t, "Near")
		l.far = newFloeSite(t, "Far")
	}
	l.namesake = newFloeSite(t, "Far")
	l.atFar = startTarget(t, l.far)
	l.atNamesake = startTarget(t, l.namesake)
	l.near.start()
	admin(t, l.near.service(), "create A")
	if kind != fromStorm {
		l.sender().Must("policy", "set", "A", "--durable")
	}
	switch kind {
	case byFloeLink:
		l.sender().Must("clusters", "add", "Far", l.farFloe().node.Peer())
		l.sender().Must("link", "A", "Far/X", "5")
	case byName:
		l.sender().Must("link", "A", "Far/X", "5", "--at", harness.Endpoint("tcp", farName, floetest.IcePort))
	default:
		admin(t, l.nearAnd(l.far), "link Near/A Far/X 5")
	}
	return l
}

func startTarget(t *testing.T, s linkSite) *peers.Subscriber {
	s.start()
	admin(t, s.service(), "create X")
	return peers.Subscribe(t, s.service(), peers.CPP, "X", "--mode", "ordered", "--qos", "retryCount=-1")
}

func (l *linkedSites) nearFloe() *floeSite    { return l.near.(*floeSite) }
func (l *linkedSites) farFloe() *floeSite     { return l.far.(*floeSite) }
func (l *linkedSites) sender() *floetest.Node { return l.nearFloe().node }

// nearAnd lets icestormadmin address the near side and another site.
func (l *linkedSites) nearAnd(other linkSite) peers.Service {
	s := l.near.service()
	s.Properties = append(other.service().Properties, "--IceStormAdmin.TopicManager.Other="+other.service().Manager)
	return s
}

func (l *linkedSites) restartFar() {
	l.far.stop()
	l.duringOutage()
	l.far.start()
}

func (l *linkedSites) replaceFarNode() {
	old := l.farFloe().node
	next := floetest.NewNode(l.t, "n2", old.Flags...)
	next.Start("--join", old.Peer())
	next.WaitReady()
	if l.kind == byFloeLink {
		floetest.Eventually(l.t, floetest.Patience, func() error {
			known, err := harness.LocalList[api.Cluster](l.sender(), "/v1/clusters")
			if err == nil && !slices.Contains(known[0].Addresses, next.Peer()) {
				return fmt.Errorf("the sender does not know the new node: %v", known)
			}
			return err
		})
	}
	old.Must("leave")
	old.AwaitEnd()
	l.farFloe().node = next
	l.restartFar()
}

func (l *linkedSites) moveFar() {
	l.far.stop()
	l.duringOutage()
	l.far.move()
	l.far.start()
}

// yieldAddress moves the far side, and starts it only after the namesake has taken its address. A link to a fixed Ice
// address cannot tell the two apart.
func (l *linkedSites) yieldAddress() {
	old := l.far.host()
	l.far.stop()
	l.duringOutage()
	l.far.move()

	switch l.kind {
	case byName: // the resolver has a cache
		l.awaitProblem(l.far.host() + ":")
	case fromStorm:
		l.farFloe().published.Forward(l.farFloe().node.Ice())
	}
	l.moveNamesake(old)
	l.far.start()
}

// yieldRegisteredAddress registers the new address once the sender has met the namesake. The command in the status does
// not apply, because it is for a restored cluster at the old address.
func (l *linkedSites) yieldRegisteredAddress() {
	l.yieldAddress()
	l.awaitProblem("if that is its restored successor")
	l.sender().Must("clusters", "add", "Far", l.farFloe().node.Peer(), "--replace")
}

func (l *linkedSites) awaitProblem(text string) {
	l.sender().WaitStatus("a problem with "+text, func(st api.Status) bool { return strings.Contains(fmt.Sprint(st.Problems), text) })
}

// yieldAddressWhileIdle is like yieldAddress, but the link has no events, and so does not notice the outage.
func (l *linkedSites) yieldAddressWhileIdle() {
	old := l.far.host()
	l.far.stop()
	l.far.move()
	l.moveNamesake(old)
	l.far.start()
}

func (l *linkedSites) moveNamesake(ip string) {
	l.namesake.stop()
	l.namesake.(*floeSite).node.IP = ip
	l.namesake.start()
}

// disconnectFromGrid makes the link look up its target again for the next event.
func (l *linkedSites) disconnectFromGrid() *peers.Registry {
	l.far.stop()
	l.far.start()
	return l.far.(*gridSite).grid
}

func (l *linkedSites) stopRegistry() { l.disconnectFromGrid().Stop() }

func (l *linkedSites) freezeRegistry() {
	pid := l.disconnectFromGrid().PIDs[0]
	if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
		l.t.Fatal(err)
	}
	l.t.Cleanup(func() { syscall.Kill(pid, syscall.SIGCONT) })
}

// emptyRegistry replaces the registry by one without a database. The IceGrid node cannot reach it, or else it would
// remove the far side.
func (l *linkedSites) emptyRegistry() {
	l.stopRegistry()
	empty := peers.IceGridRegistry(l.t)
	l.far.(*gridSite).locator.Forward(registryAddress(l.t, empty))
}

func (l *linkedSites) restoreFar() {
	l.far.stopAndRestore()
	l.duringOutage()
	l.far.start()
}

func (l *linkedSites) restoreNear() {
	l.near.stopAndRestore()
	l.near.start()
	l.restartFar()
}

func (l *linkedSites) restoreRunningNear() {
	file := l.nearFloe().backUp()
	l.sender().Must("create", "mistake")
	l.far.stop()
	l.duringOutage()
	l.sender().Must("restore", file, "--replace", "--yes", "--save", file+".replaced")
	l.far.start()
}

func (l *linkedSites) rebuildNear() {
	dir := filepath.Join(l.t.TempDir(), "export")
	l.sender().Must("export", dir)
	l.near.stop()
	old := l.sender()
	l.near = newFloeSite(l.t, "Near")
	l.sender().Flags = old.Flags
	l.sender().Program = old.Program
	l.near.start()
	l.sender().Must("apply", dir, "--yes")
	l.restartFar()
}

// expireBacklog leaves the link without an event that could show the far side's return.
func (l *linkedSites) expireBacklog() {
	l.sender().Must("policy", "set", "A", "--durable", "--max-age", "1s", "--yes")
	l.far.stop()
	peers.Publish(l.t, l.near.service(), peers.CPP, "A", "--mode", "twoway")
	l.awaitProblem("is down")
	harness.WaitMetricEqual(l.t, l.sender(), 0, "floe_events_queued")

	l.far.start()
	l.sender().WaitStatus("no problem", func(st api.Status) bool { return len(st.Problems) == 0 })
	l.sender().Must("policy", "set", "A", "--durable", "--max-age", "1h", "--yes")
}

func (l *linkedSites) changeCost() {
	l.far.stop()
	l.duringOutage()
	l.cost = 7
	if l.kind == fromStorm {
		l.far.start()
		admin(l.t, l.nearAnd(l.far), "unlink Near/A Far/X; link Near/A Far/X 7")
		return
	}
	l.sender().Must("link", "A", "Far/X", "7", "--replace")
	l.far.start()
}

// convert turns a link that is down into one to a registered cluster, which then follows that cluster's nodes.
func (l *linkedSites) convert() {
	l.moveFar()
	l.sender().Must("clusters", "add", "Far", l.farFloe().node.Peer())
	l.sender().Must("link", "A", "Far/X", "5", "--replace")
	l.kind = byFloeLink
	l.checkArrived()
	l.checkFlow()
	l.replaceFarNode()
}

// duringOutage publishes events for the stopped far side, and tries to link to its namesake.
func (l *linkedSites) duringOutage() {
	l.publish(40)
	s := l.nearAnd(l.namesake)
	_, stderr, _ := peers.Admin(l.t, s.Manager, append(s.Properties, "link Near/A Far/X 9")...)
	if !strings.Contains(stderr, "already exists") {
		l.t.Fatalf("a link to the namesake: %q, want LinkExists", stderr)
	}
}

func (l *linkedSites) publish(n int) {
	peers.Publish(l.t, l.near.service(), peers.CPP, "A", "--mode", "twoway",
		"--count", fmt.Sprint(n), "--seq-start", fmt.Sprint(l.sent), "--cost", fmt.Sprint(l.cost))
	l.sent += n
}

var repairCommand = regexp.MustCompile("`floe ((?:link|clusters add) [^`]*)`")

// runCommandFromStatus pastes the command that floe status prints into a shell. It fills in only the far side's address.
func (l *linkedSites) runCommandFromStatus() {
	var match []string
	floetest.Eventually(l.t, floetest.Patience, func() error {
		status := l.sender().Floe("status")
		match = repairCommand.FindStringSubmatch(status.Stdout)
		if match == nil {
			return fmt.Errorf("no command in %v", status)
		}
		return nil
	})
	host := l.far.host()
	address := strings.NewReplacer("HOST:PORT", host+":"+floetest.PeerPort, "HOST", host, "PORT", floetest.IcePort)
	shell := exec.CommandContext(harness.Context(l.t), "sh", "-c", `exec "$0" `+address.Replace(match[1]), floetest.Binary())
	shell.Env = append(os.Environ(), "FLOE_ADDR="+l.sender().HTTP(), "FLOE_TIMEOUT=60s")
	out, err := shell.CombinedOutput()
	if err != nil {
		l.t.Fatalf("%s: %v: %s", match[0], err, out)
	}
}

// checkArrived waits until every event that floe has sent has arrived, once and in order. IceStorm keeps no backlog.
func (l *linkedSites) checkArrived() {
	l.t.Helper()
	if l.kind == fromStorm {
		return
	}
	got := seqs(l.atFar.WaitEvents(l.sent))
	for i, seq := range got {
		if seq != i {
			l.t.Fatalf("events = %v, want 0 to %d", got, l.sent-1)
		}
	}
}

// checkFlow checks that new events cross the link up to its cost, and that a sending floe is healthy.
func (l *linkedSites) checkFlow() {
	l.t.Helper()
	if l.kind == fromStorm {
		l.checkFlowFromStorm()
		return
	}
	peers.Publish(l.t, l.near.service(), peers.CPP, "A", "--mode", "twoway", "--cost", fmt.Sprint(l.cost+1))
	l.publish(10)
	l.checkArrived()
	harness.WaitMetricEqual(l.t, l.sender(), 0, "floe_events_queued")
	l.sender().WaitStatus("no problem", func(st api.Status) bool { return len(st.Problems) == 0 })
}

// checkFlowFromStorm keeps publishing, because IceStorm discards events for a while after an outage.
func (l *linkedSites) checkFlowFromStorm() {
	first := l.sent
	l.sent += 1_000_000 // so that late events of this check do not count in the next
	p := peers.StartPublisher(l.t, l.near.service(), peers.CPP, "A", "--count", "0", "--rate", "50",
		"--seq-start", fmt.Sprint(first), "--cost", fmt.Sprintf("%d,%d", l.cost+1, l.cost))
	defer p.Stop()
	floetest.Eventually(l.t, floetest.Patience, func() error {
		got := costs(slices.DeleteFunc(l.atFar.Events(), func(e peers.Event) bool { return e.Seq < first }))
		if len(got) < 2 || slices.Contains(got, fmt.Sprint(l.cost+1)) {
			return fmt.Errorf("costs of the new events = %v, want only %d", got, l.cost)
		}
		return nil
	})
}

// checkNamesakeGotNothing publishes an event at the namesake, which must be the first that its subscriber gets.
func (l *linkedSites) checkNamesakeGotNothing() {
	peers.Publish(l.t, l.namesake.service(), peers.CPP, "X", "--cost", "99")
	got := costs(l.atNamesake.WaitEvents(1))
	if !slices.Equal(got, []string{"99"}) {
		l.t.Errorf("the namesake got events with the costs %v", got)
	}
}
