package ice

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/peers"
)

// serviceManager stands in for systemd's notification socket.
type serviceManager struct {
	t      *testing.T
	socket net.PacketConn
}

func newServiceManager(t *testing.T) serviceManager {
	dir, err := os.MkdirTemp("", "notify") // t.TempDir may be too long for a socket's path
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	socket, err := net.ListenPacket("unixgram", filepath.Join(dir, "socket"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { socket.Close() })
	return serviceManager{t, socket}
}

func (m serviceManager) start(args ...string) *peers.Process {
	return peers.Server(m.t, "env", append([]string{"NOTIFY_SOCKET=" + m.socket.LocalAddr().String()}, args...)...)
}

// await returns the notifications up to the first one that contains text.
func (m serviceManager) await(text string) (all string) {
	m.t.Helper()
	m.socket.SetReadDeadline(time.Now().Add(floetest.Patience))
	for buf := make([]byte, 4096); !strings.Contains(all, text); {
		n, _, err := m.socket.ReadFrom(buf)
		if err != nil {
			m.t.Fatalf("no %s after %q: %v", text, all, err)
		}
		all += string(buf[:n]) + "\n"
	}
	return all
}

func TestServiceManagerIsNotified(t *testing.T) {
	compareWithIceBox(t, func(t *testing.T, program, ip string) {
		m := newServiceManager(t)
		box := m.start(program, boxConfig(t, ip))
		m.await("READY=1")
		call(t, managerAt("tcp", ip, "9100"), "create", "T")
		box.Stop()
		m.await("STOPPING=1")
	})
}

func TestNodeThatWaitsForPeersReportsReadiness(t *testing.T) {
	t.Parallel()
	m, ip := newServiceManager(t), floetest.NewIP(t)
	m.start(floetest.Binary(), "start", "--bind", ip, "--data", t.TempDir(), "--bootstrap-expect", "3",
		"--join", floetest.NewIP(t)+":7400")
	contains(t, m.await("READY=1"), "STATUS=not ready: ")
}

func TestFailedImportIsNotReportedAsReady(t *testing.T) {
	t.Parallel()
	m, database := newServiceManager(t), t.TempDir()
	harness.WriteFile(t, filepath.Join(database, "data.mdb"), "not a database")
	m.start(floetest.Binary(), boxConfig(t, floetest.NewIP(t), "IceStorm.LMDB.Path="+database))
	if got := m.await("STATUS=import IceStorm's database"); strings.Contains(got, "READY=1") {
		t.Errorf("notifications = %q, want no READY=1", got)
	}
}

func TestIceBoxRunsAsDaemon(t *testing.T) {
	compareWithIceBox(t, func(t *testing.T, program, ip string) {
		dir, name := filepath.Split(strings.TrimPrefix(boxConfig(t, ip), "--Ice.Config="))
		pidFile := filepath.Join(t.TempDir(), "pid")
		daemon := func(more ...string) ([]byte, error) {
			cmd := exec.Command(program, append([]string{"--daemon", "--Ice.Config=" + name}, more...)...)
			cmd.Dir = dir
			return cmd.CombinedOutput()
		}
		if out, err := daemon("--pidfile", pidFile); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		text, _ := os.ReadFile(pidFile)
		pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
		if err != nil || pid <= 1 {
			t.Fatalf("pid file = %q, want a process id", text)
		}
		t.Cleanup(func() { syscall.Kill(pid, syscall.SIGKILL) })
		call(t, managerAt("tcp", ip, "9100"), "create", "T")
		if out, err := daemon(); err == nil || program != "icebox" && !strings.Contains(string(out), "in use") {
			t.Errorf("a second daemon on the same ports: %v: %s, want a failure with its reason", err, out)
		}
	})
}

func TestIceBoxAdminStopsAndStartsService(t *testing.T) {
	compareWithIceBox(t, func(t *testing.T, program, ip string) {
		startBox(t, program, boxConfig(t, ip, "Ice.Admin.Endpoints=tcp -p 9199", "Ice.Admin.InstanceName=box"))
		s, manager := managerAt("tcp", ip, "9100"), "box/admin -f IceBox.ServiceManager:"+harness.Endpoint("tcp", ip, "9199")
		boxAdmin := func(verb string) string {
			out, _ := exec.Command("iceboxadmin", "--IceBoxAdmin.ServiceManager.Proxy="+manager, verb, "IceStorm").CombinedOutput()
			return string(out)
		}
		call(t, s, "create", "T")
		contains(t, boxAdmin("start"), "already started")
		if out := boxAdmin("stop"); out != "" {
			t.Fatalf("stop: %s", out)
		}
		failsWith(t, "ConnectionRefused", s, "topics")
		contains(t, boxAdmin("stop"), "already stopped")
		if out := boxAdmin("start"); out != "" {
			t.Fatalf("start: %s", out)
		}
		awaitTopics(t, s, "T")
	})
}

func TestIceGridShowsLogAndRestartsService(t *testing.T) {
	t.Parallel()
	grid := peers.IceGrid(t, "node1")
	bus := deploy(t, grid, "single.xml", "Bus")
	admin(t, bus, "create T")
	awaitActive(t, grid, "Bus")
	grid.Admin(t, "service stop Bus IceStorm; service start Bus IceStorm")
	awaitTopics(t, bus, "T")
	contains(t, grid.Admin(t, "server show Bus log"), "floe: stopping", "listening")
}

func TestOnlyAPersistentServiceReportsSavedEvents(t *testing.T) {
	t.Parallel()
	for kind, saves := range map[string]bool{"IceStorm.Transient=0": true, "IceStorm.Transient=1": false} {
		ip := floetest.NewIP(t)
		config := boxConfig(t, ip, kind)
		box := startBox(t, floetest.Binary(), config)
		deadLink := harness.TempFile(t, `create T; link T Far/T --at "tcp -h `+ip+` -p 9102"`)
		for _, command := range []string{"apply " + deadLink, "pub T one"} {
			floetest.Eventually(t, floetest.Patience, func() error {
				if o := floetest.Floe(t, append(strings.Fields(command), config)...); o.Exit != 0 {
					return fmt.Errorf("%s: %v", command, o)
				}
				return nil
			})
		}
		box.Stop()
		output := fmt.Sprint(box.Lines(), box.Stderr())
		if !strings.Contains(output, "left undelivered") || strings.Contains(output, "no event was left") || strings.Contains(output, "saved for delivery") != saves {
			t.Errorf("%s: %s", kind, output)
		}
	}
}

func TestCommandsFindNodeByIceConfiguration(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"IceStorm.Transient=0", "IceStorm.Transient=1"} {
		config := boxConfig(t, floetest.NewIP(t), kind)
		for i := range 2 {
			box := startBox(t, floetest.Binary(), config)
			floetest.Eventually(t, floetest.Patience, func() error {
				if o := floetest.Floe(t, "status", config); o.Exit != 0 {
					return fmt.Errorf("%s: %v", kind, o)
				}
				return nil
			})
			if i == 0 && strings.HasSuffix(kind, "0") {
				box.Kill() // leaves the record behind
			} else {
				box.Stop()
			}
			if o := floetest.Floe(t, "status", config); o.Exit != 4 || !strings.Contains(o.Stderr, "no node") {
				t.Errorf("%s, after the node has gone: %v, want exit 4", kind, o)
			}
		}
	}
}
