package ice

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/peers"
	"floe/transport/http/api"
)

// listedReplicas runs up to five replicas, each of which may start with another list.
type listedReplicas struct {
	t         *testing.T
	program   string
	ips, dirs [5]string
	http      [5]string
	running   [5]*peers.Process
}

// withListedReplicas runs a test in its own network, because the peer port admits every loopback address.
func withListedReplicas(t *testing.T, program string, test func(r *listedReplicas)) {
	harness.InOwnNetwork(t, func() {
		r := &listedReplicas{t: t, program: program}
		for id := range r.ips {
			r.ips[id] = fmt.Sprint("10.9.0.", 10+id)
			r.http[id] = floetest.NewIP(t) + ":" + floetest.HTTPPort
			r.dirs[id] = t.TempDir()
			harness.RunTool(t, "ip", "address", "add", r.ips[id]+"/32", "dev", "lo")
		}
		test(r)
	})
}

// config returns the argument for a replica whose Nodes.N has the digits in list.
func (r *listedReplicas) config(list string, id int) string {
	properties := []string{fmt.Sprint("IceStorm.NodeId=", id), "IceStorm.Node.Endpoints=tcp -p 9102",
		"IceStorm.LMDB.Path=" + r.dirs[id], "Floe.Http=" + r.http[id],
		"IceStorm.ReplicatedTopicManagerEndpoints=tcp -p 9100", // so that a client stays with one replica
		"IceStorm.ReplicatedPublishEndpoints=tcp -p 9101",
		"IceStorm.Election.MasterTimeout=1", "IceStorm.Election.ElectionTimeout=1", "IceStorm.Election.ResponseTimeout=1"}
	for _, digit := range list {
		properties = append(properties, fmt.Sprintf("IceStorm.Nodes.%c=IceStorm/node%[1]c:tcp -h %s -p 9102", digit, r.ips[digit-'0']))
	}
	return boxConfig(r.t, r.ips[id], properties...)
}

func (r *listedReplicas) start(list string, ids ...int) {
	for _, id := range ids {
		r.running[id] = startBox(r.t, r.program, r.config(list, id))
	}
}

func (r *listedReplicas) stop(ids ...int) {
	for _, id := range ids {
		r.running[id].Stop()
	}
}

func (r *listedReplicas) at(id int) peers.Service { return managerAt("tcp", r.ips[id], "9100") }

// create creates a topic, and waits until each of the replicas serves it.
func (r *listedReplicas) create(topic string, ids ...int) {
	r.t.Helper()
	for _, id := range ids {
		createEventually(r.t, r.at(id), topic)
	}
}

func (r *listedReplicas) floe(id int, args ...string) string {
	return floetest.Floe(r.t, append(args, "--addr", r.http[id])...).Stdout
}

func (r *listedReplicas) awaitOutput(id int, command, pattern string) {
	r.t.Helper()
	floetest.Eventually(r.t, floetest.Patience, func() error {
		if out := r.floe(id, strings.Fields(command)...); !regexp.MustCompile(pattern).MatchString(out) {
			return fmt.Errorf("no %q in %s", pattern, out)
		}
		return nil
	})
}

func (r *listedReplicas) awaitMembers(want string) {
	r.t.Helper()
	floetest.Eventually(r.t, floetest.Patience, func() error {
		var members []api.Member
		err := json.Unmarshal([]byte(r.floe(0, "members", "--json")), &members)
		var ids []string
		for _, m := range members {
			ids = append(ids, m.ID)
		}
		slices.Sort(ids)
		if strings.Join(ids, " ") != want {
			return fmt.Errorf("members %v, want %s: %v", ids, want, err)
		}
		return nil
	})
}

// queueTen leaves ten durable events of topic "a" in a replica's queue, for a subscriber that is paused.
func (r *listedReplicas) queueTen(id int) *peers.Subscriber {
	r.floe(id, "policy", "set", "a", "--durable")
	sub := peers.Subscribe(r.t, r.at(id), peers.CPP, "a", "--mode", "ordered")
	sub.Signal(syscall.SIGSTOP)
	peers.Publish(r.t, r.at(id), peers.CPP, "a", "--mode", "twoway", "--count", "10")
	return sub
}

func copyOfDir(t *testing.T, dir string) string {
	to := t.TempDir()
	if err := os.CopyFS(to, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	return to
}

func TestReplicasThatAreNoLongerListedDoNotVote(t *testing.T) {
	compareWithIceBox(t, func(t *testing.T, program, _ string) {
		withListedReplicas(t, program, func(r *listedReplicas) {
			r.start("01234", 0, 1, 2, 3, 4)
			r.create("a", 0, 1, 2, 3, 4)
			r.stop(0, 1, 2, 3, 4)
			r.start("012", 0, 1, 2)
			r.create("b", 0, 1, 2)
			r.stop(0)
			r.create("c", 1)
			awaitTopics(t, r.at(2), "a b c")
		})
	})
}

func TestRollingChangesOfTheListRemoveOnlyUnlistedReplicas(t *testing.T) {
	t.Parallel()
	withListedReplicas(t, floetest.Binary(), func(r *listedReplicas) {
		restart := func(list string, ids ...int) {
			for _, id := range ids {
				r.stop(id)
				r.start(list, id)
				r.create("a", id)
			}
		}
		r.start("012", 0, 1, 2)
		r.create("a", 0, 1, 2)
		other := floetest.StartNode(t, "other", "--non-voter", "--join", r.ips[0]+":9102")
		restart("01234", 0) // the newcomers join through it
		r.start("01234", 3, 4)
		r.create("a", 3, 4)
		other.Stop()
		r.stop(3, 4)
		restart("012", 0) // it compares the lists before it serves, and two of them predate the newcomers
		r.awaitMembers("node0 node1 node2 node3 node4 other")
		r.start("01234", 3)
		restart("01234", 0, 1, 2)
		r.awaitMembers("node0 node1 node2 node3 node4 other")

		restart("012", 0, 1, 2)
		r.queueTen(3)
		r.stop(3)
		r.awaitMembers("node0 node1 node2 other")
		r.awaitOutput(0, "status", "floe remove node3 --force")
	})
}

func TestNewReplicaTakesThePlaceOfAnUnlistedOne(t *testing.T) {
	t.Parallel()
	withListedReplicas(t, floetest.Binary(), func(r *listedReplicas) {
		r.start("012", 0, 1, 2)
		r.create("a", 0, 1, 2)
		r.stop(0, 1, 2)
		r.start("013", 3)
		r.awaitOutput(3, "status", "of the 3 nodes in IceStorm.Nodes.N; start a node there, or correct IceStorm.Nodes.N")
		r.start("013", 0, 1)
		r.awaitMembers("node0 node1 node3")
	})
}

func TestReplicaCatchesUpFromAnOutdatedDirectory(t *testing.T) {
	compareWithIceBox(t, func(t *testing.T, program, _ string) {
		withListedReplicas(t, program, func(r *listedReplicas) {
			r.start("012", 0, 1, 2)
			r.create("a", 0, 1, 2)
			r.stop(2)
			volume := r.dirs[2]
			runIn := func(dir, topic string) {
				r.dirs[2] = dir
				r.start("012", 2)
				r.create(topic, 2)
			}
			runIn(t.TempDir(), "b")
			r.stop(2)
			runIn(volume, "c")
			r.stop(2)
			snapshot := copyOfDir(t, volume)
			runIn(volume, "d")
			sub := peers.Subscribe(t, r.at(2), peers.CPP, "d")
			r.stop(2)
			runIn(snapshot, "e")
			awaitTopics(t, r.at(2), "a b c d e")
			peers.Publish(t, r.at(2), peers.CPP, "d", "--count", "10")
			sub.WaitEvents(10)
			r.stop(0)
			r.create("f", 2)
		})
	})
}

func TestReplacedDirectoryDeliversItsEventsAndDisplacesNoRunningReplica(t *testing.T) {
	t.Parallel()
	withListedReplicas(t, floetest.Binary(), func(r *listedReplicas) {
		r.start("012", 0, 1, 2)
		r.create("a", 0, 1, 2)
		sub := r.queueTen(2)
		r.stop(2)
		sub.Signal(syscall.SIGCONT)
		volume := r.dirs[2]
		r.dirs[2] = t.TempDir()
		r.start("012", 2)
		r.create("b", 2)
		r.awaitOutput(0, "status", "swap the two directories")

		elsewhere := *r
		elsewhere.ips[2] = floetest.NewIP(t) // which every replica admits
		elsewhere.http[2] = r.http[4]
		elsewhere.dirs[2] = volume
		elsewhere.start("012", 2)
		if elsewhere.running[2].Wait() == 0 {
			t.Error("the second process for a replica did not fail")
		}
		contains(t, elsewhere.running[2].Stderr(), "running elsewhere; nothing was changed")
		r.create("c", 2)

		r.stop(2)
		r.dirs[2] = volume
		manager := newServiceManager(t)
		manager.start(r.program, r.config("012", 2))
		if got := manager.await("READY=1"); strings.Contains(got, "STOPPING") {
			t.Errorf("notifications: %s", got)
		}
		sub.WaitEvents(10)
		if kept, _ := filepath.Glob(volume + "/floe-2/backup-before-join-*/raft.db"); len(kept) != 1 {
			t.Errorf("kept %v, want one state", kept)
		}
	})
}

func TestOlderCopyOfAReplicaSetsItsSpoolAside(t *testing.T) {
	t.Parallel()
	withListedReplicas(t, floetest.Binary(), func(r *listedReplicas) {
		r.start("012", 0, 1, 2)
		r.create("a", 0, 1, 2)
		sub := r.queueTen(2)
		r.stop(2)
		sub.Signal(syscall.SIGCONT)
		snapshot := copyOfDir(t, r.dirs[2])
		r.start("012", 2)
		sub.WaitEvents(10)
		r.create("b", 2)
		r.awaitMembers("node0 node1 node2")
		r.stop(2)

		r.dirs[2] = snapshot
		r.start("012", 2)
		r.create("c", 2)
		peers.Publish(t, r.at(2), peers.CPP, "a", "--seq-start", "100", "--count", "1")
		if next := sub.WaitEvents(11)[10]; next.Seq != 100 {
			t.Errorf("got %+v again", next)
		}
		r.awaitOutput(2, "status", "floe salvage")
		aside, _ := filepath.Glob(snapshot + "/floe-2/spool/set-aside-*")
		contains(t, floetest.Floe(t, append([]string{"salvage"}, aside...)...).Stdout, "10 events")
	})
}

func TestUndoingAShorterListBringsTheReplicaBack(t *testing.T) {
	withListedReplicas(t, floetest.Binary(), func(r *listedReplicas) {
		r.start("0123", 0, 1, 2, 3)
		r.create("a", 0, 1, 2, 3)
		r.floe(0, "policy", "set", "a", "--durable")
		r.stop(3, 0, 1, 2)
		r.start("012", 0, 1, 2)
		r.awaitMembers("node0 node1 node2")
		r.awaitOutput(0, "status", "node3 was removed while it was down, and may hold durable events")
		r.stop(0, 1, 2)
		r.start("0123", 0, 1, 2, 3)
		r.awaitMembers("node0 node1 node2 node3")
		r.create("b", 3)

		r.floe(0, "remove", "node3")
		r.stop(3)
		r.start("0123", 3)
		r.awaitOutput(3, "status", "was removed")
		r.create("c", 0, 1, 2)
		r.awaitMembers("node0 node1 node2")
	})
}

// awaitClientsSentAway checks that events arrive if their publisher tries the replica at host before replica 0.
func (r *listedReplicas) awaitClientsSentAway(host string) {
	floetest.Eventually(r.t, floetest.Patience, func() error {
		if admitted(r.t, host, host+":9101", "") {
			return fmt.Errorf("%s still serves publishers", host)
		}
		return nil
	})
	r.create("later", 0)
	sub := peers.Subscribe(r.t, r.at(0), peers.CPP, "later")
	both := managerAt("tcp", host, "9100", "--Ice.Default.EndpointSelection=Ordered")
	both.Manager += ":tcp -p 9100 -h " + r.ips[0]
	peers.Publish(r.t, both, peers.CPP, "later", "--mode", "twoway", "--count", "10")
	sub.WaitEvents(10)
}

func TestRemovedReplicaHandsOverAndSendsClientsAwayAfterTheMembersRestart(t *testing.T) {
	t.Parallel()
	withListedReplicas(t, floetest.Binary(), func(r *listedReplicas) {
		r.start("012", 0, 1, 2)
		r.create("a", 0, 1, 2)
		sub := r.queueTen(2)
		r.running[2].Kill()
		r.stop(0, 1)
		r.start("013", 0, 1, 3)
		r.awaitMembers("node0 node1 node3")
		r.stop(0, 1, 3)
		r.start("013", 0, 1, 3)
		r.create("b", 0, 1, 3)

		r.start("012", 2)
		r.awaitOutput(2, "status", "was removed")
		r.awaitClientsSentAway(r.ips[2])
		floetest.Eventually(t, floetest.Patience, func() error {
			if log := r.running[2].Stderr(); !strings.Contains(log, "backlogs handed over") {
				return fmt.Errorf("no hand-over in %s", log)
			}
			return nil
		})
		r.running[2].Kill()
		sub.Signal(syscall.SIGCONT)
		sub.WaitEvents(10)
		if admitted(t, r.ips[4], r.ips[0]+":9102", peerGreeting) {
			t.Error("a host that never had a member is admitted")
		}
	})
}

func TestReplacedReplicaSendsClientsAwayOnItsFormerHostAndDeliversOnTheNewOne(t *testing.T) {
	t.Parallel()
	withListedReplicas(t, floetest.Binary(), func(r *listedReplicas) {
		r.start("012", 0, 1, 2)
		r.create("a", 0, 1, 2)
		sub := r.queueTen(2)
		r.stop(2, 0, 1)
		sub.Signal(syscall.SIGCONT)
		old := *r
		r.ips[2] = r.ips[3]
		r.dirs[2] = r.dirs[3]
		r.start("012", 0, 1, 2)
		r.create("b", 2, 0, 1)
		r.stop(2)

		old.start("012", 2)
		old.awaitOutput(2, "status", "no longer in the list of replicas")
		r.awaitClientsSentAway(old.ips[2])

		old.stop(2)
		r.dirs[2] = copyOfDir(t, old.dirs[2])
		r.start("012", 2)
		sub.WaitEvents(10)
	})
}

func TestReplicasFollowALeaderThatTheyDoNotList(t *testing.T) {
	t.Parallel()
	withListedReplicas(t, floetest.Binary(), func(r *listedReplicas) {
		r.start("012", 0, 1, 2)
		r.create("a", 0, 1, 2)
		r.floe(0, "transfer", "node2")
		r.awaitOutput(0, "members", "node2.*leader")
		r.stop(0)
		r.start("013", 0, 3)
		sub := peers.Subscribe(t, r.at(1), peers.CPP, "a")
		r.create("b", 0, 3)
		for _, id := range []int{0, 3} {
			peers.Publish(t, r.at(id), peers.CPP, "a", "--mode", "twoway", "--count", "10")
		}
		sub.WaitEvents(20)

		r.stop(1)
		r.start("013", 1)
		r.create("c", 1)
		if o := floetest.Floe(t, "leave", "--addr", r.http[2]); o.Exit != 0 {
			t.Errorf("the unlisted replica cannot leave: %v", o)
		}
		r.awaitMembers("node0 node1 node3")
	})
}

func TestMovedReplicaHoldsItsPublishersUntilTheOthersAdmitIt(t *testing.T) {
	t.Parallel()
	withListedReplicas(t, floetest.Binary(), func(r *listedReplicas) {
		r.start("012", 0, 1, 2)
		r.create("a", 0, 1, 2)
		r.stop(2)
		sub := peers.Subscribe(t, r.at(0), peers.CPP, "a")

		r.ips[2] = r.ips[3]
		peers.Server(t, r.program, r.config("012", 2))
		r.awaitOutput(2, "status", "no leader")
		var publisher sync.WaitGroup
		defer publisher.Wait()
		publisher.Go(func() {
			// Its first call is held for the pause and the restarts, which can exceed its default timeout of 10 s.
			peers.Publish(t, r.at(2), peers.CPP, "a", "--mode", "twoway", "--count", "10", "--timeout", "60000")
		})
		time.Sleep(5 * time.Second) // longer than a replica waits for peers that are stopped

		for id := range 2 {
			r.stop(id)
			r.start("012", id)
		}
		sub.WaitEvents(10)
	})
}
