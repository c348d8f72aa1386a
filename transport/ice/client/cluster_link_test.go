package client

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

// farCluster is a fake [Clusters] with two nodes, and a sender that links to it.
type farCluster struct {
	clusters
	*fixture
	t            *testing.T
	home, other  *topicServer
	file         string
	gone, known  atomic.Bool
	whileQueried atomic.Pointer[func()]
}

func (f *farCluster) HomeFile() string { return f.file }

func (f *farCluster) GatewayAddresses(string) []string {
	return []string{f.home.address(), f.other.address()}
}

func (f *farCluster) Receives(context.Context, string, string) (_, _ bool) {
	if do := f.whileQueried.Swap(nil); do != nil {
		(*do)()
	}
	return f.known.Load() && !f.gone.Load(), f.known.Load()
}

func (f *farCluster) Target(from topics.ID, _ uint64) *topics.Remote {
	return f.group.View().Graph.ByID(from).Links[0].Remote
}

func (f *farCluster) startSender() {
	f.fixture = newFixture(f.t, Config{Clusters: f, Selection: Selection{Ordered: true}}, delivery.Config{Interval: time.Minute})
	f.group.linkTo(otherCluster)
}

// after waits, and then checks what the two nodes have received.
func (f *farCluster) after(wait time.Duration, want string) {
	f.t.Helper()
	time.Sleep(wait)
	if got := fmt.Sprint(f.home.events(), f.other.events()); got != want {
		f.t.Fatalf("received %s, want %s; last error: %s", got, want, f.receiver().LastError)
	}
}

// silenceHome makes the home execute the next request without a reply, and then leave new connections waiting.
func (f *farCluster) silenceHome() {
	f.home.set(once("forward", crash))
	f.home.set(func(s *server) { s.skipValidate = true })
}

// withHome runs test once the event "a" has reached the home. From then on, a new choice would be the other node.
func withHome(t *testing.T, known bool, test func(*farCluster)) {
	memnet.Test(t, func(t *testing.T) {
		f := &farCluster{t: t, home: asTopic(newServer(t)), other: asTopic(newServer(t)), file: filepath.Join(t.TempDir(), "f")}
		f.known.Store(known)
		f.set(nil, f.home.endpoint(), f.other.endpoint())
		f.startSender()
		f.publish("a")
		f.after(time.Second, "[a] []")
		f.set(nil, f.other.endpoint(), f.home.endpoint())
		test(f)
	})
}

func TestLinkWaitsForUnreachableHomeThatRuns(t *testing.T) {
	withHome(t, true, func(f *farCluster) {
		f.silenceHome()
		f.publish("b")
		f.after(10*time.Minute, "[a b] []")
		f.publish("c")
		f.home.set(func(s *server) { s.skipValidate = false })
		f.after(2*time.Minute, "[a b c] []")
	})
}

func TestLinkLeavesHomeThatIsGoneAndDoesNotReturn(t *testing.T) {
	withHome(t, true, func(f *farCluster) {
		f.silenceHome()
		f.gone.Store(true)
		f.publish("b")
		f.after(6*time.Second, "[a b] [b]")
		f.home.set(func(s *server) { s.skipValidate = false })
		f.set(nil, f.home.endpoint(), f.other.endpoint())
		time.Sleep(5 * time.Minute) // the connection is closed as idle
		f.publish("c")
		f.after(time.Second, "[a b] [b c]")
	})
}

func TestLinkLeavesSilentHomeOfAClusterThatCannotTellAfterSendTimeout(t *testing.T) {
	withHome(t, false, func(f *farCluster) {
		f.silenceHome()
		f.publish("b")
		f.after(30*time.Second, "[a b] []")
		f.set(errors.New("the whole cluster is silent, which does not count"))
		time.Sleep(5 * time.Minute)
		f.set(nil, f.other.endpoint(), f.home.endpoint())
		f.after(59*time.Second, "[a b] []")
		f.after(30*time.Second, "[a b] [b]")
	})
}

func TestLinkSoonLeavesRefusingHomeOfAClusterThatCannotTell(t *testing.T) {
	withHome(t, false, func(f *farCluster) {
		f.home.stop()
		f.publish("b")
		f.after(time.Second, "[a] []")
		f.after(5*time.Second, "[a] [b]")
	})
}

func TestLinkLeavesHomeWithoutLinkObjectOnlyIfItIsGone(t *testing.T) {
	withHome(t, true, func(f *farCluster) {
		f.home.set(once("forward", replyObjectNotExist))
		f.publish("b")
		f.after(time.Second, "[a b] []")
		wantEqual(f.t, f.receiver().Delivered, uint64(2))
		f.home.set(always(replyObjectNotExist))
		f.gone.Store(true)
		f.publish("c")
		time.Sleep(time.Second)
		wantEqual(f.t, f.other.events(), []string{"c"})
	})
}

func TestLinkKeepsHomeThatIsNoGatewayWhileItIsAMember(t *testing.T) {
	withHome(t, true, func(f *farCluster) {
		f.set(nil, f.other.endpoint())
		f.home.cut()
		f.publish("b")
		f.after(5*time.Minute, "[a b] []")
		f.gone.Store(true)
		f.publish("c")
		f.after(time.Second, "[a b] [c]")
	})
}

func TestHomeSurvivesRestartUnlessItsFileIsCorrupt(t *testing.T) {
	withHome(t, true, func(f *farCluster) {
		f.stop()
		f.startSender()
		f.publish("b")
		f.after(time.Second, "[a b] []")
		f.stop()
		wantEqual(f.t, os.WriteFile(f.file, []byte("{"), 0o600), nil)
		f.startSender()
		f.publish("c")
		f.after(time.Second, "[a b] [c]")
	})
}

func TestResumedBatchGoesToTheNodeThatMayHaveIt(t *testing.T) {
	withHome(t, true, func(f *farCluster) {
		var l *link
		conn := f.client.connections()[0]
		conn.mu.Lock()
		for s := range conn.attached {
			l = s.(*link)
		}
		conn.mu.Unlock()
		time.Sleep(5 * time.Minute)
		l.Resume(nil, fmt.Appendf(nil, `{"Origin":"o","Address":%q}`, f.other.address()))
		f.publish("b")
		f.after(time.Second, "[a] [b]")
		f.publish("c")
		f.after(time.Second, "[a c] [b]")
	})
}

func TestLinkLeavesOpenConnectionWhenItsClusterIsReplaced(t *testing.T) {
	withHome(t, true, func(f *farCluster) {
		next := otherCluster
		next.Cluster = "successor"
		f.other.set(func(s *server) {
			s.decide = func(r *proto.Request) action {
				id, _ := r.Context.Lookup("floe.cluster")
				wantEqual(f.t, string(id), next.Cluster)
				return replyOK
			}
		})
		f.group.must(fsm.Link{From: "a", Remote: &next, Replace: true})
		f.publish("b")
		f.after(time.Second, "[a] [b]")
	})
}

func TestDefaultDedupeRemembersManyLinks(t *testing.T) {
	d := NewDedupe(0)
	for i := range 100_000 {
		d.Seen(fmt.Sprint(i), 1)
	}
	if !d.Seen("0", 1) {
		t.Error("the first origin was forgotten")
	}
}

func TestFirstLinkToChooseAHomeDecidesForAll(t *testing.T) {
	h := homes{byCluster: map[string]address{}}
	first, second := address{host: "a"}, address{host: "b"}
	if !h.move("c", address{}, first) || h.move("c", address{}, second) || h.get("c") != first {
		t.Errorf("home = %v, want %v", h.get("c"), first)
	}
}

func TestEachOutageOfAHomeGetsTheFullTimeout(t *testing.T) {
	withHome(t, false, func(f *farCluster) {
		for _, want := range []string{"[a b] []", "[a b b] []"} {
			f.silenceHome()
			f.publish("b")
			time.Sleep(30 * time.Second)
			f.home.set(func(s *server) { s.skipValidate = false })
			f.home.cut()
			f.after(5*time.Minute, want)
		}
	})
}

func TestLinkLeavesFrozenHomeOnceItsClusterReportsItDown(t *testing.T) {
	withHome(t, true, func(f *farCluster) {
		f.home.set(always(holdReply))
		f.home.set(func(s *server) { s.skipValidate = true })
		f.publish("b")
		time.Sleep(lineSilence / 2) // the connection is not yet replaced
		wantEqual(f.t, f.receiver().LastError, "")
		f.gone.Store(true)
		time.Sleep(2 * time.Second)
		wantEqual(f.t, f.other.events(), []string{"b"})
	})
}

func TestDurableLinkOutlastsEachAbsenceOfItsTargetUpToKeep(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, st := asTopic(newServer(t)), newDurable(t, Config{})
		st.group.setPolicy(fsm.Policy{Durable: true, Keep: time.Minute})
		st.group.linkTo(remoteTopic(s.server))
		for i := range uint64(2) {
			s.set(always(replyObjectNotExist))
			st.publish("e")
			time.Sleep(40 * time.Second)
			s.set(always(replyOK))
			time.Sleep(time.Minute)
			wantEqual(t, st.receiver().Delivered, i+1)
		}
		s.set(always(replyObjectNotExist))
		st.publish("e")
		time.Sleep(2 * time.Minute)
		wantEqual(t, len(st.group.View().Graph.Topic("a").Links), 0)
	})
}

func TestLinkKeepsHomeThatReturnsWhileItsClusterIsQueried(t *testing.T) {
	withHome(t, true, func(f *farCluster) {
		restarted := make(chan *topicServer, 1)
		f.whileQueried.Store(new(func() { restarted <- asTopic(serverAt(f.t, f.home.address())) }))
		f.gone.Store(true)
		f.home.stop()
		f.publish("b")
		f.after(time.Second, "[a] []")
		wantEqual(f.t, (<-restarted).events(), []string{"b"})
	})
}
