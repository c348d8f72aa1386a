package cluster

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/nats-io/nats.go"

	"floe/cluster/finding"
	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/rmrapp"
)

// codeCauses has a function for each code. It raises the code on a healthy node with the topic A, and returns the remedy.
var codeCauses = map[finding.Code]func(*testing.T, *floetest.Node) (remedy func()){
	finding.Node: func(t *testing.T, n *floetest.Node) func() {
		other := joinVoter(t, n, "n2")
		other.Kill()
		return func() { other.Start() }
	},
	finding.Membership: func(t *testing.T, n *floetest.Node) func() {
		joinVoter(t, n, "n2")
		joinVoter(t, n, "n3", "--leave-on-stop").Stop()
		return func() { n.Must("remove", "n3") }
	},
	finding.Spool: func(t *testing.T, n *floetest.Node) func() {
		n.Must("policy", "set", "A", "--durable")
		restartWithFlags(t, n, "--spool-bytes", "0")
		return func() { restartWithFlags(t, n) }
	},
	finding.DeliveryStuck: func(t *testing.T, n *floetest.Node) func() {
		west := linkToWest(t, n)
		west.Stop()
		n.Must("pub", "A", "hello")
		return func() { west.Start() }
	},
	finding.EventsFailed: func(t *testing.T, n *floetest.Node) func() {
		n.Must("policy", "set", "A", "--durable", "--retry", "300ms")
		subscriber := recordIDs(t, n, "s")
		subscriber.throws.Store(true)
		n.Must("pub", "A", "hello")
		return func() {
			subscriber.throws.Store(false)
			n.Must("failed", "replay", "A")
		}
	},
	finding.EventsLost: func(t *testing.T, n *floetest.Node) func() {
		west := linkToWest(t, n)
		west.Must("destroy", "A", "--yes")
		west.Must("create", "A")
		n.Must("pub", "A", "hello")
		return func() { backdateLosses(t, n) }
	},
	finding.EventsStranded: func(t *testing.T, n *floetest.Node) func() {
		strandBacklog(t, n)
		return func() { restartWithFlags(t, n) }
	},
	finding.Routes: func(t *testing.T, n *floetest.Node) func() {
		const table = "newrt|start\nmse|1000|-1|topic:A\nnewrt|end|%d\n"
		file := harness.TempFile(t, fmt.Sprintf(table, 2))
		restartWithFlags(t, n, "--routes-file", file)
		return func() { harness.WriteFile(t, file, fmt.Sprintf(table, 1)) }
	},
	finding.AppUnreachable: func(t *testing.T, n *floetest.Node) func() {
		absent := floetest.NewIP(t)
		harness.LoadRoutes(t, n, "newrt|start\nmse|1000|-1|topic:A\nnewrt|end\n")
		n.Must("routes", "listeners", "add", absent)
		return func() { n.Must("routes", "listeners", "remove", absent) }
	},
	finding.RICInventory: func(t *testing.T, n *floetest.Node) func() {
		address := net.JoinHostPort(n.IP, "3800")
		restartWithFlags(t, n, "--nbi", address)
		n.Must("routes", "standby", "on")
		response, err := http.Post("http://"+address+"/ric/v1/handles/associate-ran-to-e2t", "application/json", strings.NewReader("[]"))
		noError(t, err)
		noError(t, response.Body.Close())
		return func() { n.Must("routes", "standby", "off") }
	},
	finding.Relay: func(t *testing.T, n *floetest.Node) func() {
		harness.LoadRoutes(t, n, "newrt|start\nmse|1000|-1|topic:A\nnewrt|end\n")
		app := harness.StartApp(t, n, rmrapp.Config{})
		alarm := func(action string) {
			harness.SendTo(t, app, harness.RMRAddr(n), harness.Message(110, `{"identifyingInfo":"slow","AlarmAction":"`+action+`"}`))
		}
		alarm("RAISE")
		return func() { alarm("CLEAR") }
	},
	finding.Certificate: func(t *testing.T, n *floetest.Node) func() {
		dir := floetest.Certs(t, "demo", []string{"node", "--id", "n1"})
		restartWithFlags(t, n, floetest.WithCerts(dir, "n1")...)
		file := filepath.Join(dir, "n1.crt")
		valid := harness.ReadFile(t, file)
		harness.WriteFile(t, file, "garbage")
		return func() { harness.WriteFile(t, file, valid) }
	},
	finding.Transient: func(t *testing.T, n *floetest.Node) func() {
		n.Stop()
		noError(t, os.RemoveAll(n.Dir)) // a node with data is not transient
		n.Start("--ice-config", harness.TempFile(t, "IceStorm.Transient=1\n"))
		n.WaitReady()
		n.Floe("apply", harness.TempFile(t, "create A B; link A B; policy set A --durable"))
		return func() { restartWithFlags(t, n) }
	},
	finding.Reload: func(t *testing.T, n *floetest.Node) func() {
		file := harness.TempFile(t, "")
		restartWithFlags(t, n, "--config", file)
		harness.WriteFile(t, file, `ice-allow = "change=none"`)
		n.Signal(syscall.SIGHUP)
		waitUntil(t, "failing check that names the setting", func() bool {
			o := n.Floe("status", "--check")
			return o.Exit == 1 && strings.Contains(o.Stdout, "ice-allow has changed")
		})
		return func() { restartWithFlags(t, n, "--config", file) }
	},
	finding.StatusHangs: func(t *testing.T, n *floetest.Node) func() {
		strandBacklog(t, n)
		resume := hangOnFiles(t, n, filepath.Join(n.Dir, "spool", "manifest"), filepath.Join(n.Dir, "raft.db"))
		waitUntil(t, "the status to name the check", func() bool { return strings.Contains(n.Must("status"), "--spool-dir hangs") })
		return func() {
			resume()
			noError(t, os.RemoveAll(filepath.Join(n.Dir, "spool")))
		}
	},
	finding.Backlog: func(t *testing.T, n *floetest.Node) func() {
		queueForAbsentSubscriber(t, n)
		return func() { recordIDs(t, n, "s") }
	},
	finding.Discarded: func(t *testing.T, n *floetest.Node) func() {
		queueForAbsentSubscriber(t, n)
		n.Must("destroy", "A", "--yes")
		return func() { restartWithFlags(t, n) }
	},
	finding.Standby: func(_ *testing.T, n *floetest.Node) func() {
		n.Must("routes", "standby", "on")
		return func() { n.Must("routes", "standby", "off") }
	},
	finding.Expiring: func(t *testing.T, n *floetest.Node) func() {
		root := harness.TempFile(t, n.Must("token", "add", "root", "--role", "cluster"))
		n.Must("access", "default", "deny", "--token-file", root)
		n.Must("token", "add", "brief", "--ttl", "2s", "--token-file", root)
		return func() { n.Must("token", "remove", "brief", "--token-file", root) }
	},
	finding.Denied: func(t *testing.T, n *floetest.Node) func() {
		restartWithFlags(t, n, "--nats", ":4222")
		n.TokenFile = harness.TempFile(t, n.Must("token", "add", "root", "--role", "cluster"))
		token := strings.TrimSpace(n.Must("token", "add", "viewer", "--subscribe", "A"))
		conn, err := nats.Connect(n.IP+":4222", nats.Token(token))
		noError(t, err)
		t.Cleanup(conn.Close)
		_, err = conn.SubscribeSync("A")
		noError(t, err)
		noError(t, conn.Flush())
		n.Must("access", "grant", "token:viewer", "--subscribe", "B")
		return conn.Close
	},
	finding.Advice: func(t *testing.T, n *floetest.Node) func() {
		dir := filepath.Join(n.Dir, "backup-before-restore-1")
		noError(t, os.Mkdir(dir, 0o700))
		restartWithFlags(t, n)
		return func() { noError(t, os.Remove(dir)) }
	},
}

func TestEachPublicCodeIsRaisedAndCleared(t *testing.T) {
	t.Parallel()
	for _, e := range finding.Table() {
		if e.Private {
			continue
		}
		t.Run(string(e.Code), func(t *testing.T) {
			t.Parallel()
			raise := codeCauses[e.Code]
			if raise == nil {
				t.Fatal("codeCauses lacks this code")
			}
			n := floetest.NewNode(t, "n1", "--metrics", ":"+publicMetricsPort)
			n.Start()
			n.WaitReady()
			n.Must("create", "A")
			awaitCodes(t, n, "none", func(raised finding.List) bool { return len(raised) == 0 })
			remedy := raise(t, n)
			awaitCodes(t, n, "this code", func(raised finding.List) bool { return raised.Has(e.Code) })
			remedy()
			awaitCodes(t, n, "neither this code nor a problem", func(raised finding.List) bool {
				return !raised.Has(e.Code) && len(raised.Problems()) == 0
			})
		})
	}
}

const publicMetricsPort = "7481"

var raisedCode = regexp.MustCompile(`(?m)^floe_(?:problem|warning)\{code="(\w+)"\} 1$`)

// awaitCodes scrapes a node without credentials until ok accepts the raised codes.
func awaitCodes(t *testing.T, n *floetest.Node, want string, ok func(raised finding.List) bool) {
	t.Helper()
	floetest.Eventually(t, floetest.Patience, func() error {
		status, text := floetest.Get(net.JoinHostPort(n.IP, publicMetricsPort), "/metrics")
		var raised finding.List
		for _, match := range raisedCode.FindAllStringSubmatch(text, -1) {
			raised.Add(finding.Code(match[1]), match[0])
		}
		if status != http.StatusOK || !ok(raised) {
			return fmt.Errorf("status %d with the codes %v, want %s", status, raised, want)
		}
		return nil
	})
}

func restartWithFlags(t *testing.T, n *floetest.Node, flags ...string) {
	n.Stop()
	n.Start(flags...)
	waitUntil(t, "readiness", func() bool {
		status, _ := floetest.Get(net.JoinHostPort(n.IP, publicMetricsPort), "/readyz") // this listener has no TLS
		return status == http.StatusOK
	})
}

func joinVoter(t *testing.T, to *floetest.Node, id string, flags ...string) *floetest.Node {
	n := floetest.NewNode(t, id, slices.Concat(flags, []string{"--join", to.Peer()})...)
	n.Start()
	n.WaitReady()
	return n
}

func linkToWest(t *testing.T, n *floetest.Node) *floetest.Node {
	west := floetest.StartNode(t, "west")
	west.WaitReady()
	west.Must("create", "A")
	n.Must("clusters", "add", "west", west.Peer())
	n.Must("link", "A", "west/A")
	return west
}

func queueForAbsentSubscriber(t *testing.T, n *floetest.Node) {
	n.Must("policy", "set", "A", "--durable")
	harness.SubscribeProxy(t, n, "A", "s:tcp -p 10000 -h "+floetest.NewIP(t), map[string]string{"reliability": "ordered"})
	n.Must("pub", "A", "hello")
}

func strandBacklog(t *testing.T, n *floetest.Node) {
	queueForAbsentSubscriber(t, n)
	restartWithFlags(t, n, "--spool-dir", t.TempDir())
}

// backdateLosses saves the ten minutes for which a node reports a loss.
func backdateLosses(t *testing.T, n *floetest.Node) {
	n.Stop()
	file := filepath.Join(n.Dir, "losses.json")
	harness.WriteFile(t, file, regexp.MustCompile(`"At":"\d{4}`).ReplaceAllString(harness.ReadFile(t, file), `"At":"2000`))
	n.Start()
}

// hangOnFiles makes a node's stat calls on these files hang until resume is called.
func hangOnFiles(t *testing.T, n *floetest.Node, files ...string) (resume func()) {
	needs.Root(t, "to attach strace")
	args := []string{"-f", "-p", strconv.Itoa(n.PID()), "-e", "trace=newfstatat", "-e", "inject=newfstatat:delay_enter=600s"}
	for _, file := range files {
		args = append(args, "-P", file)
	}
	tracer := exec.Command(needs.Tool(t, "strace"), args...)
	noError(t, tracer.Start())
	resume = sync.OnceFunc(func() {
		noError(t, tracer.Process.Kill())
		_ = tracer.Wait() // it reports the signal
	})
	t.Cleanup(resume)
	return resume
}
