package ice

import (
	"bufio"
	"fmt"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/peers"
)

// injectFault has strace inject a fault into a system call of the node, until the result is called.
func injectFault(t *testing.T, n *floetest.Node, call, fault string) (end func()) {
	t.Helper()
	needs.Root(t, "to attach strace")
	cmd := exec.Command(needs.Tool(t, "strace"), "-f", "-o", "/dev/null", "-p", fmt.Sprint(n.PID()),
		"-e", "trace="+call, "-e", "inject="+call+":"+fault)
	stderr, err := cmd.StderrPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	end = sync.OnceFunc(func() { cmd.Process.Kill(); cmd.Wait() })
	t.Cleanup(end)
	if line, _ := bufio.NewReader(stderr).ReadString('\n'); !strings.Contains(line, "attached") {
		t.Fatal(line)
	}
	return end
}

// spooledForOne returns a node that has spooled events of topic A for a paused, ordered subscriber.
func spooledForOne(t *testing.T, events int, args ...string) (*floetest.Node, *peers.Subscriber) {
	t.Helper()
	needs.Soak(t, "long")
	t.Parallel()
	dir := t.TempDir()
	n := floetest.StartNode(t, "n1", "--spool-dir", dir)
	n.Must("create", "A")
	sub := subscribeAtFixedPort(t, n, "A", args...)
	sub.Signal(syscall.SIGSTOP)
	publishKiB(t, n, 0, events)
	waitListed(t, dir, 1, events)
	return n, sub
}

func subscribeAtFixedPort(t *testing.T, n *floetest.Node, topic string, args ...string) *peers.Subscriber {
	t.Helper()
	args = append(args, "--mode", "ordered", "--identity", "s", "--endpoints", "tcp -h "+n.IP+" -p 10001")
	return peers.Subscribe(t, harness.Service(n), peers.CPP, topic, args...)
}

func TestReadErrorsOnlyDelayABacklog(t *testing.T) {
	n, sub := spooledForOne(t, 20_000, "--print", "summary", "--expect", "20000")
	end := injectFault(t, n, "pread64", "error=EIO")
	sub.Signal(syscall.SIGCONT)
	n.WaitLog("input/output error")
	if status := n.Floe("status"); !strings.Contains(status.Stdout, "input/output error") {
		t.Errorf("the status does not show the fault: %v", status)
	}
	end()
	checkComplete(t, sub, "A", 20_000)
}

func TestNewerEventsGetPastAHungSpool(t *testing.T) {
	n, sub := spooledForOne(t, 100)
	injectFault(t, n, "fsync,fdatasync", "delay_enter=600s")
	sub.Signal(syscall.SIGCONT)
	publishKiB(t, n, 100, 1100)
	if got := sub.WaitEvents(1000); got[0].Seq != 100 || got[999].Seq != 1099 {
		t.Errorf("got events %d to %d, want 100 to 1099", got[0].Seq, got[999].Seq)
	}
	n.WaitLog("dropping events from a backlog")
}

func TestKillCostsASlowSubscriberTwoSecondsOfEvents(t *testing.T) {
	const events, allowed = 450, 2*10 + 1
	n, sub := spooledForOne(t, events, "--behaviour", "slow:100")
	sub.Signal(syscall.SIGCONT)
	sub.WaitEvents(30)
	n.Kill()
	sub.Behave("ok")
	n.Start()
	n.WaitReady()
	sub.WaitEvents(events - allowed)
	harness.WaitMetricEqual(t, n, 0, "floe_events_queued")
	got := sub.Summary("A")
	if t.Logf("lost %d events", events-got.Count); got.Dup+got.Inversions > 0 {
		t.Errorf("events arrived twice or out of order: %+v", got)
	}
}

func TestSubscriberThatStartsAfterTheNodeGetsItsBacklog(t *testing.T) {
	n, sub := spooledForOne(t, 2000)
	n.Must("create", "unused")
	n.Kill()
	sub.Kill()
	n.Start()
	n.WaitReady()
	n.WaitLog("delivery failed, retrying")
	sub = subscribeAtFixedPort(t, n, "unused") // the same object, which does not subscribe to A again
	publishKiB(t, n, 2000, 2010)
	for i, e := range sub.WaitEvents(2010) {
		if int(e.Seq) != i {
			t.Fatalf("event %d is number %d", i, e.Seq)
		}
	}
}
