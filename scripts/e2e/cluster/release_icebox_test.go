package cluster

import (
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
	// iceBoxHost is the address of the subscribers in the icebox fixtures; see spoolHost.
	iceBoxHost   = "127.254.0.5"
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
	for {
		line, err := out.ReadString('\n')
		noError(t, err)
		if line == "Bus ready\n" {
			return cmd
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

	box = startIceBox(t, floetest.BuildRelease(t, r.commit), n)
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
