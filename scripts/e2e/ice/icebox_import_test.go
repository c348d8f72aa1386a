package ice

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/peers"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

func TestImportKeepsLinksToServerWithSameInstanceName(t *testing.T) {
	t.Parallel()
	ip, otherIP, database := floetest.NewIP(t), floetest.NewIP(t), t.TempDir()
	config := boxConfig(t, ip, "IceStorm.LMDB.Path="+database)
	box, first, second := startBox(t, "icebox", config), managerAt("tcp", ip, "9100"), managerAt("tcp", otherIP, "9100")
	startBox(t, "icebox", boxConfig(t, otherIP))
	admin(t, first, "create w alarms log; link alarms log")
	admin(t, second, "create w hq")
	for from, to := range map[string]string{"w": "w", "alarms": "hq"} {
		call(t, first, "link", from, "IceStorm/topic."+to+":"+harness.Endpoint("tcp", otherIP, "9100"))
	}
	subs := map[string]*peers.Subscriber{}
	for name, s := range map[string]peers.Service{"first w": first, "first log": first, "second w": second, "second hq": second} {
		subs[name] = peers.Subscribe(t, s, peers.CPP, strings.Fields(name)[1], "--mode", "ordered")
	}

	separate := floetest.StartNode(t, "n1")
	o := separate.Floe("import", "icestorm", database)
	if o.Exit != api.ExitRefused || separate.Must("topics") != "" {
		t.Errorf("import of the bare database: %v, want a refusal", o)
	}
	contains(t, o.Stderr, "cannot tell", "--service-at", ip+":9100", otherIP+":9100")
	for _, source := range [][]string{
		{strings.TrimPrefix(config, "--Ice.Config=")}, {database, "--service-at", ip + ":9100"},
		{"--from", first.Manager, "--leave-out"},
	} {
		o := separate.Floe(append([]string{"import", "icestorm", "--check"}, source...)...)
		contains(t, o.Stdout, "3 topics, 3 links")
		contains(t, o.Stderr, `2 links to another server with the instance name "IceStorm", at `+otherIP+":9100")
	}

	box.Stop()
	startBox(t, floetest.Binary(), config)
	peers.Publish(t, first, peers.CPP, "w", "--count", "10")
	peers.Publish(t, first, peers.CPP, "alarms", "--count", "10")
	for name, sub := range subs {
		if got := seqs(sub.WaitEvents(10)); !slices.Equal(got, []int{0, 1, 2, 3, 4, 5, 6, 7, 8, 9}) {
			t.Errorf("%s: got events %v, want 0 to 9 once each", name, got)
		}
	}
}

func TestCommandThatRetriesDuringTheFirstStartDoesNotCancelTheImport(t *testing.T) {
	t.Parallel()
	ip := floetest.NewIP(t)
	config := boxConfig(t, ip, "IceStorm.LMDB.Path="+t.TempDir(), "Floe.Http="+ip+":7480")
	box, service := startBox(t, "icebox", config), managerAt("tcp", ip, "9100")
	admin(t, service, "create a b; link a b")
	box.Stop()

	c := client.New(client.Config{Addresses: []string{ip + ":7480"}, Timeout: floetest.Patience})
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), floetest.Patience)
	defer cancel()
	var job sync.WaitGroup
	job.Go(func() {
		for _, err := c.Create(ctx, "new"); err != nil && ctx.Err() == nil; _, err = c.Create(ctx, "new") {
			time.Sleep(time.Millisecond)
		}
	})
	startBox(t, floetest.Binary(), config)
	job.Wait()
	if all, err := c.Topics(t.Context()); len(all) != 3 {
		t.Errorf("the topics are %v, %v; want a, b and new", all, err)
	}
}

// replicaSet is the configuration of three IceStorm replicas, each on its own address.
type replicaSet struct {
	t       *testing.T
	configs []string
	each    []peers.Service
	running [3]*peers.Process
}

func newReplicaSet(t *testing.T, ips []string, more ...string) *replicaSet {
	r := &replicaSet{t: t}
	for i, ip := range ips {
		more = append(more, fmt.Sprintf("IceStorm.Nodes.%d=IceStorm/node%[1]d:tcp -h %s -p 9102", i, ip))
	}
	for i, ip := range ips {
		r.configs = append(r.configs, boxConfig(t, ip, append([]string{fmt.Sprint("IceStorm.NodeId=", i),
			"IceStorm.Node.Endpoints=tcp -p 9102", "IceStorm.Election.MasterTimeout=1", "IceStorm.Election.ElectionTimeout=1",
			"IceStorm.Election.ResponseTimeout=1", "Floe.Timing=fast"}, more...)...))
		r.each = append(r.each, managerAt("tcp", ip, "9100"))
	}
	return r
}

func threeIPs(t *testing.T) []string {
	return []string{floetest.NewIP(t), floetest.NewIP(t), floetest.NewIP(t)}
}

func (r *replicaSet) start(program string, ids ...int) {
	for _, id := range ids {
		r.running[id] = startBox(r.t, program, r.configs[id])
	}
}

func (r *replicaSet) kill(ids ...int) {
	for _, id := range ids {
		r.running[id].Kill()
	}
}

func TestImportTakesLatestReplica(t *testing.T) {
	t.Parallel()
	r := newReplicaSet(t, threeIPs(t))
	r.start("icebox", 0, 1, 2)
	createEventually(t, r.each[2], "old")
	admin(t, r.each[2], "create keep")
	subscriber := "S:" + harness.Endpoint("tcp", floetest.NewIP(t), "9")
	caller := newIceCaller(t, r.each[2])
	caller.create("watched")
	caller.subscribe("watched", subscriber, nil)
	r.kill(0)
	createEventually(t, r.each[2], "new")
	admin(t, r.each[2], "destroy old watched; create watched; link keep new")
	r.kill(1, 2)

	var files []string
	for _, config := range r.configs {
		files = append(files, strings.TrimPrefix(config, "--Ice.Config="))
	}
	o := floetest.StartNode(t, "n1").Floe(append([]string{"import", "icestorm", "--check"}, files...)...)
	contains(t, o.Stdout, "+ keep to new", "3 topics, 1 link, 0 subscribers")

	r.start(floetest.Binary(), 0, 1, 2)
	for _, s := range r.each {
		// The first response already has the imported state.
		if got, want := admin(t, s, "topics; links; subscribers watched"),
			"keep\nnew\nwatched\nkeep to new with cost 0\nwatched: subscribers:\n"; got != want {
			t.Errorf("%s: got %q, want %q", s.Manager, got, want)
		}
	}
	contains(t, r.running[1].Stderr(), "databases differ")
}

func TestImportRefusesDatabasesOfUnknownAge(t *testing.T) {
	t.Parallel()
	r := newReplicaSet(t, threeIPs(t))
	for id, topic := range []string{"A", "B"} { // without a group, the databases get no position
		box := startBox(t, "icebox", r.configs[id], "--IceStorm.NodeId=-1")
		call(t, r.each[id], "create", topic)
		box.Stop()
	}
	r.start(floetest.Binary(), 0, 1, 2)
	floetest.Eventually(t, floetest.Patience, func() error {
		for _, p := range r.running {
			if p.Ended() && p.Wait() == 1 && strings.Contains(p.Stderr(), "cannot tell which database is the latest") {
				return nil
			}
		}
		return errors.New("no node has refused the import")
	})
	for _, p := range r.running {
		if strings.Contains(p.Stderr(), "imported IceStorm's database") {
			t.Errorf("a node has imported its database:\n%s", p.Stderr())
		}
	}
}

func TestIceCallsWaitForQuorum(t *testing.T) {
	t.Parallel()
	r := newReplicaSet(t, threeIPs(t))
	r.start(floetest.Binary(), 0, 1, 2)
	awaitTopics(t, r.each[2], "")
	admin(t, r.each[0], "create T")
	r.kill(2)
	createEventually(t, r.each[0], "missed") // replica 2 does not have it
	r.kill(0, 1)

	r.start(floetest.Binary(), 2)
	admin(t, r.each[2], "topics") // lookups do not wait
	var waiting []*peers.Process
	byProxy := strings.Replace(r.each[2].Manager, "TopicManager", "topic.missed", 1)
	waiting = append(waiting, peers.Server(t, peers.Program(t), "admin", "--manager", r.each[2].Manager,
		"call", byProxy, "ice_ping"))
	for _, command := range []string{"create new", "subscribers missed"} {
		waiting = append(waiting, peers.Server(t, "icestormadmin", "--IceStormAdmin.TopicManager.Default="+r.each[2].Manager, "-e", command))
	}
	// A change over HTTP does not wait. When two have failed, the Ice calls have outlasted the usual limit.
	address := regexp.MustCompile(`--addr (\S+)`).FindStringSubmatch(strings.Join(r.running[2].Lines(), "\n"))[1]
	for range 2 {
		if o := floetest.Floe(t, "create", "http", "--addr", address); o.Exit != api.ExitUnreachable || !strings.Contains(o.Stderr, "no quorum") {
			t.Fatalf("%v, want no quorum", o)
		}
	}
	r.start(floetest.Binary(), 1)
	for _, p := range waiting {
		if exit := p.Wait(); exit != 0 || p.Stderr() != "" {
			t.Errorf("exit %d: %s%s", exit, p.Lines(), p.Stderr())
		}
	}
	awaitTopics(t, r.each[1], "T missed new")
}

func TestReplicasWithoutTopicsRestartWithMajority(t *testing.T) {
	t.Parallel()
	r := newReplicaSet(t, threeIPs(t))
	r.start(floetest.Binary(), 0, 1, 2)
	for _, s := range r.each {
		awaitTopics(t, s, "")
	}
	r.kill(0, 1, 2)
	r.start(floetest.Binary(), 0, 1)
	admin(t, r.each[0], "create T")
}
