package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/floetest/latevolume"
	"floe/scripts/suite/ice"
	"floe/transport/http/api"
)

// volume is a directory that a node reaches through a link. Repointing the link has the effect of a mount, and needs no root.
type volume struct {
	t         *testing.T
	link, dir string
}

func newVolume(t *testing.T, link string) volume {
	v := volume{t, link, t.TempDir()}
	noError(t, os.MkdirAll(filepath.Dir(link), 0o700))
	v.mount()
	return v
}

func (v volume) mount()   { v.point(v.dir) }
func (v volume) unmount() { v.point(v.t.TempDir()) }

func (v volume) point(dir string) {
	noError(v.t, os.Symlink(dir, v.link+".new"))
	noError(v.t, os.Rename(v.link+".new", v.link))
}

// layouts lists where a volume can be. Each function sets the node up, and returns the volume's mount point.
var layouts = map[string]func(t *testing.T, n *floetest.Node) string{
	"data": func(t *testing.T, n *floetest.Node) string {
		n.Dir = filepath.Join(t.TempDir(), "data")
		return n.Dir
	},
	"spool in the data": func(t *testing.T, n *floetest.Node) string {
		n.Start() // floe takes only a directory that is empty or has its data
		n.WaitReady()
		n.Stop()
		noError(t, os.RemoveAll(filepath.Join(n.Dir, "spool")))
		return filepath.Join(n.Dir, "spool")
	},
	"spool-dir": func(t *testing.T, n *floetest.Node) string {
		parent := filepath.Join(t.TempDir(), "spools")
		n.Flags = append(n.Flags, "--spool-dir", parent)
		return parent
	},
}

// startDurable starts a node on which the topic A is durable, and has a subscriber that is absent.
func startDurable(t *testing.T, n *floetest.Node) {
	n.Start()
	n.WaitReady()
	if n.Floe("create", "A").Exit == 0 {
		n.Must("policy", "set", "A", "--durable")
		subscribeForever(t, n, "A", "A:tcp -h "+n.IP+" -p 10001")
	}
}

func TestNodeExitsAndLeavesAReplacedDirectoryUntouched(t *testing.T) {
	t.Parallel()
	const events = 30
	for layout, place := range layouts {
		for next, act := range map[string]func(*floetest.Node){
			"idle":    func(*floetest.Node) {},
			"stop":    func(n *floetest.Node) { n.Signal(syscall.SIGTERM) },
			"publish": func(n *floetest.Node) { n.Floe("pub", "A", "late", "--timeout", "1s") },
		} {
			t.Run(layout+"/"+next, func(t *testing.T) {
				t.Parallel()
				n := floetest.NewNode(t, "n1")
				v := newVolume(t, place(t, n))
				startDurable(t, n)
				publishNumbered(t, n, 0, events)
				n.Kill()
				before := latevolume.Content(t, v.dir)

				v.unmount()
				startDurable(t, n)
				n.Must("pub", "A", "hidden")
				v.mount()
				act(n)
				wantExit(t, n.AwaitEnd(), 1, "a volume was mounted", "is no longer the directory", "now hidden")
				latevolume.WantContent(t, v.dir, before)

				received := serveSubscribersAt(t, n.IP, nil)
				n.Start()
				wantNumbered(t, received, "A", events)
			})
		}
	}
}

// publishOne is like publishNumbered for one event, and returns the node's refusal.
func publishOne(t *testing.T, n *floetest.Node, number int) error {
	conn := harness.DialIce(t, n)
	defer conn.Close()
	topic, err := conn.TopicProxy("A", floetest.Patience)
	noError(t, err)
	publisher, err := conn.Publisher(topic.Identity, floetest.Patience)
	noError(t, err)
	_, err = conn.Call(ice.Request{
		Identity: publisher.Identity, Operation: "event", Context: map[string]string{"n": fmt.Sprint(number)},
		Encaps: ice.Text(spoolPayload(number)),
	}, floetest.Patience)
	return err
}

func TestNodeGoesOnWithAnEmptySpoolDiskAndWithTheFirstOneAgain(t *testing.T) {
	t.Parallel()
	n := floetest.NewNode(t, "n1")
	v := newVolume(t, layouts["spool-dir"](t, n))
	received := serveSubscribersAt(t, n.IP, nil)
	startDurable(t, n)
	for i, change := range []func(){v.mount, v.unmount, v.mount} {
		change()
		floetest.Eventually(t, floetest.Patience, func() error { return publishOne(t, n, i) })
		awaitNumber(t, received, "A", i)
	}
	n.Stop()
}

func TestNodeReportsADataDirectoryThatAnEmptyOneHides(t *testing.T) {
	t.Parallel()
	n := floetest.NewNode(t, "n1")
	v := newVolume(t, layouts["data"](t, n))
	n.Start()
	n.WaitReady()

	v.unmount()
	awaitProblem(n, "was moved, deleted or replaced")
	v.mount()
	n.WaitStatus("without problems", func(s api.Status) bool { return len(s.Problems) == 0 })
	n.Stop()
}
