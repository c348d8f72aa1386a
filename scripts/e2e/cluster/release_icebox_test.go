package cluster

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/peers"
	"floe/scripts/suite/ice"
	"floe/transport/ice/proto"
)

const (
	// These are the addresses of the subscribers in the icebox fixtures; see spoolHost.
	iceBoxHost   = "127.254.0.5"
	replicasHost = "127.254.0.10"

	iceBoxEvents = 200
)

// iceBoxConfig returns the path of a file that configures IceStorm at the addresses of n.
func iceBoxConfig(t *testing.T, n *floetest.Node, database string) string {
	return harness.TempFile(t, strings.Join([]string{
		"IceBox.Service.IceStorm=IceStormService,37:createIceStorm",
		"IceBox.InheritProperties=1",
		"IceBox.PrintServicesReady=Bus",
		"Ice.Default.Host=" + n.IP,
		"IceStorm.TopicManager.Endpoints=tcp -p " + floetest.IcePort,
		"IceStorm.Publish.Endpoints=tcp -p 9101",
		"IceStorm.LMDB.Path=" + database,
		"Floe.Http=" + n.HTTP(),
	}, "\n"))
}

// startIceBox runs a program with the command line of icebox, at the addresses of n and with the database in n.Dir.
func startIceBox(t *testing.T, program string, n *floetest.Node) *exec.Cmd {
	t.Helper()
	cmd, out := background(t, program, "--Ice.Config="+iceBoxConfig(t, n, n.Dir))
	awaitBusReady(t, out)
	return cmd
}

func awaitBusReady(t *testing.T, out *bufio.Reader) {
	t.Helper()
	for {
		line, err := out.ReadString('\n')
		noError(t, err)
		if line == "Bus ready\n" {
			return
		}
	}
}

// publishAtIceBox is publishNumbered for the separate publish adapter of startIceBox.
func publishAtIceBox(t *testing.T, n *floetest.Node, from, to int) {
	t.Helper()
	conn, err := ice.Dial(n.IP+":9101", floetest.Patience)
	noError(t, err)
	defer conn.Close()
	sendNumbered(t, conn, proto.Identity{Category: "IceStorm", Name: "A.publish"}, from, to)
}

// writeIceBox saves the directory of a real IceStorm after the release has imported it, made changes that a second
// import would undo, queued events and been killed.
func (r release) writeIceBox(t *testing.T) {
	n := floetest.NewNode(t, "db")
	noError(t, os.Mkdir(n.Dir, 0o700))
	box := startIceBox(t, "icebox", n)
	peers.Run(t, "icestormadmin", "--IceStormAdmin.TopicManager.Default="+harness.Service(n).Manager,
		"-e", "create A B gone; link A B 5")
	subscribeForever(t, n, "A", "A:tcp -h "+iceBoxHost+" -p 10001")
	noError(t, box.Process.Signal(syscall.SIGTERM))
	noError(t, box.Wait())

	box = startIceBox(t, r.program(t), n)
	subscribeForever(t, n, "B", "B:tcp -h "+iceBoxHost+" -p 10001")
	n.Must("destroy", "gone")
	n.Must("create", "after the import")
	n.Must("policy", "set", ">", "--durable", "--keep", fixtureKeep)
	publishAtIceBox(t, n, 0, iceBoxEvents)
	files := map[string]string{"content.txt": stateText(t, n)}
	noError(t, box.Process.Kill())
	_ = box.Wait() // reports the signal
	pack(t, r.file("icebox.tar.gz"), files, n)
}

func TestReleaseIceBoxDirectoryIsServed(t *testing.T) {
	forEachFixture(t, "icebox.tar.gz", func(t *testing.T, archive string) {
		n := floetest.NewNode(t, "db")
		dir := filepath.Dir(n.Dir)
		unpack(t, archive, dir)
		received := serveSubscribersAt(t, iceBoxHost, nil)
		startIceBox(t, floetest.Binary(), n)
		waitUntil(t, "response", func() bool { return n.Floe("topics").Exit == 0 })
		if got, want := stateText(t, n), harness.ReadFile(t, filepath.Join(dir, "content.txt")); got != want {
			t.Errorf("state is\n%s\nwant\n%s", got, want)
		}
		publishAtIceBox(t, n, iceBoxEvents, iceBoxEvents+1)
		wantNumbered(t, received, "A", iceBoxEvents+1)
		wantNumbered(t, received, "B", iceBoxEvents+1)
	})
}

// startReplicas is startIceBox for the replicas of one service.
func startReplicas(t *testing.T, program string, c *floetest.Cluster) (boxes []*exec.Cmd) {
	args := []string{"--IceStorm.Node.Endpoints=tcp -p 9102", "--IceStorm.Election.ElectionTimeout=1"}
	for id, n := range c.Nodes {
		args = append(args, fmt.Sprintf("--IceStorm.Nodes.%d=IceStorm/node%[1]d:tcp -h %s -p 9102", id, n.IP))
	}
	var outputs []*bufio.Reader
	for id, n := range c.Nodes {
		noError(t, os.MkdirAll(n.Dir, 0o700))
		own := []string{program, "--Ice.Config=" + iceBoxConfig(t, n, n.Dir), fmt.Sprint("--IceStorm.NodeId=", id)}
		box, out := background(t, append(own, args...)...)
		boxes = append(boxes, box)
		outputs = append(outputs, out)
	}
	for _, out := range outputs {
		awaitBusReady(t, out)
	}
	return boxes
}

// writeReplicas is writeIceBox for three replicas, each of which holds a third of the events.
func (r release) writeReplicas(t *testing.T) {
	c := floetest.NewCluster(t, 3)
	n := c.Nodes[2]
	kill := func(boxes []*exec.Cmd) {
		for _, box := range boxes {
			noError(t, box.Process.Kill())
			_ = box.Wait() // reports the signal
		}
	}
	boxes := startReplicas(t, "icebox", c)
	peers.Run(t, "icestormadmin", "--IceStormAdmin.TopicManager.Default="+harness.Service(n).Manager,
		"-e", "create A B gone; link A B 5")
	subscribeForever(t, n, "A", "A:tcp -h "+replicasHost+" -p 10001")
	kill(boxes)

	boxes = startReplicas(t, r.program(t), c)
	subscribeForever(t, n, "B", "B:tcp -h "+replicasHost+" -p 10001")
	n.Must("destroy", "gone")
	n.Must("policy", "set", ">", "--durable", "--keep", fixtureKeep)
	for i, n := range c.Nodes {
		n.Must("create", "through "+n.ID)
		publishAtIceBox(t, n, i*iceBoxEvents/3, (i+1)*iceBoxEvents/3)
	}
	files := map[string]string{"content.txt": stateText(t, n)}
	kill(boxes)
	pack(t, r.file("replicas.tar.gz"), files, c.Nodes...)
}

func TestReleaseReplicasAreServed(t *testing.T) {
	forEachFixture(t, "replicas.tar.gz", func(t *testing.T, archive string) {
		received := serveSubscribersAt(t, replicasHost, nil)
		c, dir := unpackCluster(t, archive)
		startReplicas(t, floetest.Binary(), c)
		wantSavedState(t, dir, c.Nodes...)
		publishAtIceBox(t, c.Nodes[0], iceBoxEvents, iceBoxEvents+1)
		for number := range iceBoxEvents + 1 {
			awaitNumber(t, received, "A", number)
			awaitNumber(t, received, "B", number)
		}
	})
}
