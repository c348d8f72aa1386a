package ice38

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/peers"
)

var update = flag.Bool("update", false, "record the results of the real IceStorm")

func TestMain(m *testing.M) {
	if needs.Soaking("ice38") {
		os.Setenv("PATH", filepath.Join(os.Getenv("FLOE_TEST_ICE38"), "bin")+":"+os.Getenv("PATH"))
	}
	harness.Main(m)
}

func TestSessions(t *testing.T) {
	needs.Root(t, "network namespaces")
	for _, tool := range []string{"ip", "nft", "nsenter", "openssl", "icebox", "icestormdb", "icegridregistry"} {
		needs.Tool(t, tool)
	}
	files, _ := filepath.Glob("testdata/*.txt")
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			t.Parallel()
			if needs.Soaking("ice38") {
				t.Run("icebox", func(t *testing.T) { replay(t, file, "icebox") })
			}
			t.Run("floe", func(t *testing.T) { replay(t, file, floetest.Binary()) })
		})
	}
}

func replay(t *testing.T, file, program string) {
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if bytes.Contains(want, []byte("\n# Only in the soak step")) {
		needs.Soak(t, "ice38")
	}
	s, got := newSession(t, program), ""
	for line := range strings.Lines(string(want)) {
		if line[0] == '>' {
			continue
		}
		got += line
		if line[0] != '#' && line[0] != '\n' {
			if result := s.do(strings.TrimSpace(line)); result != "ok" {
				got += "> " + result + "\n"
			}
		}
	}
	if *update && program == "icebox" {
		harness.WriteFile(t, file, got)
	} else if diff := gocmp.Diff(string(want), got); diff != "" {
		t.Errorf("(-recorded +got):\n%s", diff)
	}
}

// session has the server's host s1 at 10.77.0.1 and the clients' host c1 at 10.77.0.2, which reach only each other.
type session struct {
	t                 *testing.T
	dir, program      string
	python, installed string // the interpreter that has Ice, and its version as in an entry point
	service, version  string
	properties        string
	replicas          int
	hosts             map[string]string // the process id that holds each host's namespaces
	stops             []func()          // of the servers
	clients           map[string]*peers.Process
	read              map[string]int // the number of lines taken from each client
}

func newSession(t *testing.T, program string) *session {
	s := &session{t: t, dir: t.TempDir(), program: program, python: "/usr/bin/python3", installed: "37",
		service: "IceStorm", version: "38",
		properties: "IceStorm.LMDB.Path=db\nIceStorm.TopicManager.Endpoints=tcp -p 10000\nIceStorm.Publish.Endpoints=tcp -p 10001\n",
		hosts:      map[string]string{}, clients: map[string]*peers.Process{}, read: map[string]int{}}
	if needs.Soaking("ice38") {
		s.python, s.installed = "python3", "38"
	}
	for name, hosts := range map[string]string{"s1": "127.0.1.1 s1\n10.77.0.2 c1\n", "c1": "127.0.1.1 c1\n10.77.0.1 s1\n"} {
		harness.WriteFile(t, filepath.Join(s.dir, name+".hosts"), "127.0.0.1 localhost\n"+hosts)
		harness.WriteFile(t, filepath.Join(s.dir, name+".nsswitch"), "hosts: files dns\n")
		s.hosts[name] = peers.Server(t, "unshare", "--net", "--mount", "--uts", "sh", "-ec", `cd "$0"; hostname $1
			mount --bind $1.hosts /etc/hosts; mount --bind $1.nsswitch /etc/nsswitch.conf
			ip link set lo up; echo pid $$; exec cat`, s.dir, name).WaitLine("pid")
	}
	s.shell("s1", "mkdir db; ip link add eth0 type veth peer name eth0 netns "+s.hosts["c1"])
	for i, host := range []string{"s1", "c1"} {
		s.shell(host, fmt.Sprintf("ip address add 10.77.0.%d/24 dev eth0; ip link set eth0 up", i+1))
	}
	return s
}

// enter returns the arguments of nsenter that run a shell command on a host, in the session's directory.
func (s *session) enter(host, command string) []string {
	source, _ := os.Getwd()
	return []string{"--target", s.hosts[host], "--net", "--mount", "--uts", "--wd",
		"env", "SERVER=" + s.program, "SOURCE=" + source, "TMPDIR=" + s.dir, "INSTALLED=" + s.installed,
		"sh", "-ec", command}
}

func (s *session) run(host, command string) *peers.Process {
	return peers.Server(s.t, "nsenter", s.enter(host, command)...)
}

func (s *session) shell(host, command string) {
	ctx, cancel := context.WithTimeout(s.t.Context(), peers.Patience)
	defer cancel()
	if out, err := exec.CommandContext(ctx, "nsenter", s.enter(host, command)...).CombinedOutput(); err != nil {
		s.t.Fatalf("%s: %v: %s", command, err, out)
	}
}

// do executes one command of a session.
func (s *session) do(line string) (result string) {
	switch command, rest, _ := strings.Cut(line, " "); command {
	case "set": // a property of the service
		s.properties += rest + "\n"
	case "service": // its name
		s.service = rest
	case "replicate": // later starts are of three replicas, with the files boxN and the databases dbN
		s.replicas = 3
		for i := range s.replicas {
			s.shell("s1", fmt.Sprint("mkdir db", i))
			s.properties += fmt.Sprintf("IceStorm.Nodes.%d=IceStorm/node%[1]d:tcp -h 10.77.0.1 -p 1%[1]d002\n", i)
		}
	case "grid": // a registry and a node of IceGrid on s1, whose servers end with it
		p := s.run("s1", `mkdir registry node; cp "$SOURCE"/testdata/grid.* .
			exec setpriv --pdeathsig KILL unshare --pid --kill-child --mount-proc icegridnode --Ice.Config=grid.config`)
		s.t.Cleanup(p.Kill)
		p.WaitLine("IceGrid.Node")
	case "admin": // a command of icegridadmin
		s.shell("s1", `icegridadmin -H 10.77.0.1 -P 4061 -u u -p p -e "`+rest+`"`)
	case "start": // the server under test, with more arguments
		s.start(`"$SERVER" ` + rest)
	case "icebox": // the real one in any case; the file then names its version
		s.version = s.installed
		s.start("icebox")
	case "stop":
		for _, stop := range s.stops {
			stop()
		}
	case "registry": // of IceGrid, on the clients' host
		s.run("c1", `mkdir -p registry; exec icegridregistry --IceGrid.Registry.LMDB.Path=registry --Ice.PrintAdapterReady=1 \
			--IceGrid.Registry.DynamicRegistration=1 --IceGrid.Registry.Client.Endpoints=tcp \
			--IceGrid.Registry.Server.Endpoints=tcp --IceGrid.Registry.Internal.Endpoints=tcp`).WaitLine("IceGrid.Registry.Discovery")
	case "s1", "c1": // a shell command
		s.shell(command, rest)
	case "operator": // a shell command on s1 that only floe needs
		if s.program != "icebox" {
			s.shell("s1", rest)
		}
	case "client": // NAME HOST PROPERTY...
		words := strings.SplitN(rest+" ", " ", 3)
		s.clients[words[0]] = s.run(words[1], "exec "+s.python+` "$SOURCE/client.py" `+words[2])
		s.result(words[0])
	case "pause":
		s.clients[rest].Signal(syscall.SIGSTOP)
	case "resume":
		s.clients[rest].Signal(syscall.SIGCONT)
	case "begin": // CLIENT COMMAND, without waiting
		name, call, _ := strings.Cut(rest, " ")
		s.clients[name].Send(call)
	case "end":
		return s.result(rest)
	default: // CLIENT COMMAND; see client.py
		s.clients[command].Send(rest)
		return s.result(command)
	}
	return "ok"
}

func (s *session) start(command string) {
	if s.replicas == 0 {
		s.startOne(command, "", "")
	}
	for i := range s.replicas {
		s.startOne(command, fmt.Sprint(i), fmt.Sprintf(`IceStorm.NodeId=%d
			IceStorm.LMDB.Path=db%[1]d
			IceStorm.TopicManager.Endpoints=tcp -p 1%[1]d000
			IceStorm.Publish.Endpoints=tcp -p 1%[1]d001
			IceStorm.Node.Endpoints=tcp -p 1%[1]d002`, i))
	}
}

// startOne starts a server with more properties. The names of its files end in suffix.
func (s *session) startOne(command, suffix, more string) {
	harness.WriteFile(s.t, filepath.Join(s.dir, "svc"+suffix), s.properties+more)
	harness.WriteFile(s.t, filepath.Join(s.dir, "box"+suffix), fmt.Sprintf(
		"IceBox.Service.%s=IceStormService,%s:createIceStorm --Ice.Config=svc%s\nIceBox.PrintServicesReady=Box\n",
		s.service, s.version, suffix))
	p := s.run("s1", "exec "+command+" --Ice.Config=box"+suffix)
	p.WaitLine("Box ready")
	stop := func() { p.Stop() }
	if command == "icebox" || s.program == "icebox" {
		stop = p.Kill // icebox 3.8.3 sometimes hangs after SIGTERM
	}
	s.t.Cleanup(stop)
	s.stops = append(s.stops, stop)
}

func (s *session) result(client string) string {
	p, n := s.clients[client], s.read[client]
	p.WaitFor("a result", func(lines []string) bool { return len(lines) > n })
	s.read[client]++
	return p.Lines()[n]
}
