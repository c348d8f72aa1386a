package doctest_test

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/peers"
)

func blockIn(t *testing.T, page, language string) string {
	for _, block := range fenced.FindAllStringSubmatch(readPage(t, page), -1) {
		if block[1] == language {
			return block[2]
		}
	}
	t.Fatalf("%s has no %s block", page, language)
	return ""
}

// billing runs the subscriber of durable.md against one node.
type billing struct {
	t           *testing.T
	node        *floetest.Node
	python, dir string
}

func newBilling(t *testing.T, flags ...string) *billing {
	b := &billing{t, floetest.NewNode(t, "n1"), peers.PythonWithIce(t), t.TempDir()}
	b.node.Start(flags...)
	b.node.WaitReady()
	b.node.Must("create", "orders.new")
	b.node.Must("policy", "set", "orders.>", "--durable", "--retry", "300ms")
	b.write("Events.ice", blockIn(t, "writing-clients.md", "slice"))
	b.write("main.py", strings.Replace(blockIn(t, "durable.md", "python"), "127.0.0.1 -p", b.node.IP+" -p", 1))
	return b
}

func (b *billing) write(name, text string) {
	if err := os.WriteFile(filepath.Join(b.dir, name), []byte(text), 0o600); err != nil {
		b.t.Fatal(err)
	}
}

func (b *billing) command() *exec.Cmd {
	cmd := exec.CommandContext(b.t.Context(), "sh", "-c", "exec "+b.python+" main.py >>received")
	cmd.Dir = b.dir
	return cmd
}

func (b *billing) start() (kill func()) {
	cmd := b.command()
	if err := cmd.Start(); err != nil {
		b.t.Fatal(err)
	}
	b.await("billing", func() string { return b.node.Must("subscribers", "orders.new") })
	return func() {
		cmd.Process.Kill()
		cmd.Wait()
	}
}

func (b *billing) received() string {
	text, _ := os.ReadFile(filepath.Join(b.dir, "received"))
	return string(text)
}

func (b *billing) await(want string, read func() string) {
	b.t.Helper()
	floetest.Eventually(b.t, time.Minute, func() error {
		if got := read(); !strings.Contains(got, want) {
			return fmt.Errorf("no %q in %.2000q", want, got)
		}
		return nil
	})
}

func TestDurableSubscriberReturnsToItsBacklogAfterThePolicyIsRemoved(t *testing.T) {
	t.Parallel()
	b := newBilling(t)
	b.start()()
	b.node.Must("pub", "orders.new", "one")
	b.node.Must("policy", "remove", "orders.>")
	b.await("is absent", func() string { return b.node.Must("status") })
	other := floetest.NewNode(t, "n2")
	other.Start("--join", b.node.Peer())
	other.WaitReady()
	other.Must("pub", "orders.new", "two")
	b.await("another node may have durable events", other.Log)
	defer b.start()()
	b.await("one", b.received)
}

func TestDurableSubscriberOfTheManualSurvivesARestartABadEventAndALeave(t *testing.T) {
	t.Parallel()
	b := newBilling(t)
	b.start()()
	b.write("events", `{"topic": "orders.new", "text": "one"}
{"topic": "orders.new", "data": "Y2Fm6Q=="}
{"topic": "orders.new", "text": "two"}`)
	b.node.Must("pub", "--replay", filepath.Join(b.dir, "events"))
	kill := b.start()
	b.await("one\ntwo\n", b.received)
	kill()

	source, _ := os.ReadFile(filepath.Join(b.dir, "main.py"))
	b.write("main.py", strings.Replace(string(source), "decode()", `decode("latin1").replace("\xe9", "e")`, 1))
	defer b.start()()
	b.await("are set aside in", func() string { return b.node.Must("status") })
	b.node.Must("pub", "orders.new", "three")
	b.await("three\n", b.received)
	next := floetest.NewNode(t, "n2")
	next.Start("--join", b.node.Peer())
	next.WaitReady()
	b.node.Must("leave")
	b.node = next
	_, rest, _ := strings.Cut(b.node.Must("status"), "are set aside in ")
	file, _, _ := strings.Cut(rest, " ")
	b.node.Must("pub", "--replay", file, "--speed", "max")
	b.await("cafe\n", b.received)
}

func TestDurableSubscriberOfTheManualSurvivesARollingDeployment(t *testing.T) {
	t.Parallel()
	b := newBilling(t)
	stopOld := b.start()
	b.node.Must("pub", "orders.new", "one")
	b.await("one\n", b.received)
	defer b.start()()
	b.await("waiting for the old process", b.received)
	stopOld()
	b.node.Must("pub", "orders.new", "two")
	b.await("two\n", b.received)
}

func TestDurableSubscriberWithTheSameProxySubscribesAgainWhileItIsAlive(t *testing.T) {
	t.Parallel()
	b := newBilling(t)
	source, _ := os.ReadFile(filepath.Join(b.dir, "main.py"))
	again := `manager.retrieve("orders.new").subscribeAndGetPublisher({}, me); print("again", flush=True); ice.wait`
	b.write("main.py", strings.Replace(string(source), "ice.wait", again, 1))
	defer b.start()()
	b.await("again\n", b.received)
	b.node.Must("pub", "orders.new", "one")
	b.await("again\none\n", b.received)
}

// natsPublisher publishes to a topic without receipts, and repeats a batch until a Flush succeeds without a reconnect.
const natsPublisher = `package main

import ("fmt"; "os"; "time"; "github.com/nats-io/nats.go")

func main() {
	nc, err := nats.Connect(os.Args[1], nats.MaxReconnects(-1), nats.ReconnectWait(50*time.Millisecond))
	for n := 0; n < 20_000 && err == nil; {
		var batch [][]byte
		for ; len(batch) < 50; n++ {
			batch = append(batch, fmt.Append(nil, n))
		}
		err = publish(nc, "orders.new", batch...)
		fmt.Println(n)
	}
	if err != nil {
		panic(err)
	}
}

func publish(nc *nats.Conn, subject string, messages ...[]byte) error {
	for ; !nc.IsClosed(); time.Sleep(100 * time.Millisecond) {
		reconnects := nc.Stats().Reconnects
		if !nc.IsConnected() {
			continue
		}
		for _, m := range messages {
			if err := nc.Publish(subject, m); err != nil {
				return err
			}
		}
		if nc.Flush() == nil && nc.Stats().Reconnects == reconnects {
			return nc.LastError()
		}
	}
	return nats.ErrConnectionClosed
}
`

func TestFlushingNATSPublisherLosesNothingThroughKillsAndAFullSpool(t *testing.T) {
	needs.Soak(t, "long")
	flags := []string{"--nats", ":4222", "--spool-bytes", "1MiB"}
	b := newBilling(t, flags...)
	b.start()()
	b.write("main.go", natsPublisher)
	publisher := exec.CommandContext(t.Context(), "go", "run", filepath.Join(b.dir, "main.go"), b.node.IP)
	var stderr strings.Builder
	publisher.Stderr = &stderr
	out, _ := publisher.StdoutPipe()
	if err := publisher.Start(); err != nil {
		t.Fatal(err)
	}
	batches := bufio.NewScanner(out)
	for range 4 {
		for range 20 {
			batches.Scan()
		}
		b.node.Kill()
		b.node.Start(flags...)
		b.node.WaitReady()
	}
	b.await("has used its share", func() string { return b.node.Must("status") })
	defer b.start()()
	if err := publisher.Wait(); err != nil {
		t.Fatal(err, &stderr)
	}
	b.await("\n19999\n", b.received)
	next := 0
	for _, line := range strings.Fields(b.received()) {
		n, _ := strconv.Atoi(line)
		if n > next {
			t.Fatalf("event %d is missing", next)
		}
		next = max(next, n+1)
	}
}
