package ice

import (
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/peers"
	"floe/transport/http/api"
)

// icestormadmin requires quotes around topic names that equal some of its keywords. floe accepts any word without
// quotes.
func TestTopicsMayBeNamedLikeKeywords(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "n1")
	s := harness.Service(n)
	if _, stderr, exit := peers.Admin(t, s.Manager, "create replica"); exit != 1 || !strings.Contains(stderr, "syntax error") {
		t.Errorf("stock, bare: exit %d, %q", exit, stderr)
	}
	admin(t, s, `create "replica"`, "create topics")
	if got, want := n.Must("topics"), "replica\ntopics\n"; got != want {
		t.Errorf("topics: got %q, want %q", got, want)
	}
	n.Must("create", "subscribers", "links", "help")
	n.Must("admin", "-e", "create create; link replica subscribers; link links topics 3")
	if got, want := n.Must("topics"), "create\nhelp\nlinks\nreplica\nsubscribers\ntopics\n"; got != want {
		t.Errorf("topics: got %q, want %q", got, want)
	}
	if got, want := n.Must("links"), "links to topics with cost 3\nreplica to subscribers with cost 0\n"; got != want {
		t.Errorf("links: got %q, want %q", got, want)
	}
	n.Must("destroy", "create", "help", "links", "replica", "subscribers", "topics")
}

// The CLI gives up on an unresponsive address after 5 s and names it in the error. Given a list, it tries the other
// addresses.
func TestCommandsTimeOutOnUnresponsiveHosts(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "n1")
	unresponsive := net.JoinHostPort(blackholeAddress(t))
	closed := net.JoinHostPort(floetest.NewIP(t), floetest.HTTPPort)
	const limit = 20 * time.Second // the kernel's connect timeout is two minutes
	for _, address := range []string{unresponsive, closed} {
		o := floetest.Floe(t, "topics", "--addr", address)
		if o.Exit != api.ExitUnreachable || !strings.Contains(o.Stderr, address) {
			t.Errorf("%v, want exit code ExitUnreachable and an error that names the address", o)
		}
		floetest.CheckTime(t, "giving up on "+address, o.Took, limit)
	}
	o := floetest.Floe(t, "create", "A", "--addr", unresponsive+","+closed+","+n.HTTP())
	if o.Exit != 0 {
		t.Errorf("%v, want exit 0", o)
	}
	floetest.CheckTime(t, "reaching the third address", o.Took, limit)
}

// A single node reports that it is not replicated, as IceStorm does. Three nodes report one coordinator.
func TestIcestormadminReplicaCommandListsNodes(t *testing.T) {
	t.Parallel()
	one := floetest.StartNode(t, "n1")
	if _, stderr, exit := peers.Admin(t, harness.Service(one).Manager, "replica"); exit != 1 || !strings.Contains(stderr, "not replicated") {
		t.Errorf("one node: exit %d, %q", exit, stderr)
	}
	c := harness.StartThreeNodes(t)
	c.WaitLeader()
	coordinators := map[string]bool{}
	out := admin(t, harness.Service(c.Nodes[2]), "replica")
	for line := range strings.Lines(out) {
		if _, id, ok := strings.Cut(line, ": coord:"); ok {
			coordinators[strings.TrimSpace(id)] = true
		}
	}
	if !strings.Contains(out, "replica count: 3\n") || len(coordinators) != 1 || strings.Count(out, "state:      normal\n") != 3 {
		t.Errorf("want 3 replicas in state normal with one coordinator, got:\n%s", out)
	}
	leader := c.WaitLeader()
	c.Followers()[0].Kill()
	// The leader now reports one other replica in its group, instead of two.
	floetest.Eventually(t, floetest.Patience, func() error {
		out := admin(t, harness.Service(leader), "replica")
		if !regexp.MustCompile(`(?m)^\d: group:      \d$`).MatchString(out) {
			return fmt.Errorf("a dead node is still in the group:\n%s", out)
		}
		return nil
	})
}

// Scripts accept ";", "//" and "/* */". "#" does not start a comment.
func TestSeparatorsAndCommentsInScripts(t *testing.T) {
	t.Parallel()
	const script = "create H;create I;\n// a comment\ncreate /* two */ J // three\n\n# no comment\nlink H \\\nI 4\nlink I J"
	want := map[string]string{"topics": "H\nI\nJ\n", "links": "H to I with cost 4\nI to J with cost 0\n"}
	stock := floetest.StartNode(t, "n1")
	_, stderr, exit := peers.AdminScript(t, harness.Service(stock).Manager, script)
	if exit != 1 || !strings.Contains(stderr, "unknown command `#'") {
		t.Errorf("icestormadmin: exit %d, %q, want exit 1 and an unknown command", exit, stderr)
	}
	native := floetest.StartNode(t, "n1")
	o := floetest.FloeInput(t, script, "admin", "--addr", native.HTTP())
	if o.Exit != 1 || !strings.Contains(o.Stderr, "#") || o.Stdout != "" {
		t.Errorf("%v, want exit 1, an error about #, and no output", o)
	}
	for command, text := range want {
		for _, n := range []*floetest.Node{stock, native} {
			if got := n.Must(command); got != text {
				t.Errorf("%s: got %q, want %q", command, got, text)
			}
		}
	}
}

// Creating a single existing topic is an error. Among several names it is a warning, and the other topics are created.
func TestCreateReportsExistingTopics(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "n1")
	s := harness.Service(n)
	admin(t, s, "create A")
	if _, stderr, exit := peers.Admin(t, s.Manager, "create A"); exit != 1 || stderr != "error: topic `A' exists\n" {
		t.Errorf("create A: exit %d, %q, want exit 1 and an error that A exists", exit, stderr)
	}
	if _, stderr, exit := peers.Admin(t, s.Manager, "create D A E"); exit != 0 || stderr != "warning: topic `A' exists\n" {
		t.Errorf("create D A E: exit %d, %q, want exit 0 and a warning that A exists", exit, stderr)
	}
	if got, want := n.Must("topics"), "A\nD\nE\n"; got != want {
		t.Errorf("topics: got %q, want %q", got, want)
	}
}

// When piped, icestormadmin prints its banner and prompts, while floe admin prints only data.
func TestPipedAdminPrintsNoPrompts(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "n1")
	n.Must("create", "A", "B")
	stdout, _, _ := peers.AdminScript(t, harness.Service(n).Manager, "topics\n")
	if !strings.HasPrefix(stdout, "Ice ") || peers.Unprompted(stdout) != "A\nB\n" {
		t.Errorf("output of icestormadmin = %q, want the banner, prompts, A and B", stdout)
	}
	if o := floetest.FloeInput(t, "topics\n", "admin", "--addr", n.HTTP()); o.Stdout != "A\nB\n" || o.Stderr != "" || o.Exit != 0 {
		t.Errorf("%v, want exit 0 and only A and B as output", o)
	}
	if got := harness.List[api.Topic](n, t, "topics"); len(got) != 2 || got[1].Name != "B" {
		t.Errorf("topics as JSON = %+v, want A and B", got)
	}
}

// icestormadmin lists link targets among the subscribers. floe's own commands mark them as links.
func TestSubscriberListMarksLinks(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "n1")
	s := harness.Service(n)
	admin(t, s, "create A B; link A B 0")
	peers.Subscribe(t, s, peers.CPP, "A", "--identity", "s1")
	if got, want := admin(t, s, "subscribers A"), "A: subscribers:\n\tIceStorm/topic.B\n\ts1\n"; got != want {
		t.Errorf("stock: got %q, want %q", got, want)
	}
	got := map[string]bool{}
	for _, sub := range harness.List[api.Subscriber](n, t, "subscribers", "A") {
		got[sub.Identity] = sub.Link
	}
	if len(got) != 2 || !got["IceStorm/topic.B"] || got["s1"] {
		t.Errorf("link flags of the subscribers = %v, want true for topic B and false for s1", got)
	}
	text := strings.Split(strings.TrimSpace(n.Must("subscribers", "A")), "\n")
	if !slices.ContainsFunc(text, func(l string) bool { return strings.Contains(l, "IceStorm/topic.B") && strings.Contains(l, "link") }) {
		t.Errorf("floe subscribers: %q, want topic B marked as a link", text)
	}
}

// icestormadmin works over SSL. It fails if it does not trust the CA, or if it sends plain TCP to the SSL port.
func TestIcestormadminWorksOverSSL(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for _, args := range [][]string{{"ca", "--cluster", "demo", "--dir", dir}, {"node", "--id", "n1", "--dir", dir}, {"ca", "--cluster", "other", "--dir", dir + "/other"}} {
		if o := floetest.Floe(t, append([]string{"cert"}, args...)...); o.Exit != 0 {
			t.Fatal(o)
		}
	}
	const port = "10001"
	n := floetest.StartNode(t, "n1", "--ice-ssl", ":"+port, "--ice-tls-cert", dir+"/n1.crt", "--ice-tls-key", dir+"/n1.key")
	at := func(transport string) string {
		return "IceStorm/TopicManager:" + harness.Endpoint(transport, n.IP, port)
	}
	ssl := func(ca string, commands ...string) (string, string, int) {
		return peers.Admin(t, at("ssl"), append([]string{"--Ice.Plugin.IceSSL=IceSSL:createIceSSL", "--IceSSL.CAs=" + ca}, commands...)...)
	}
	if stdout, stderr, exit := ssl(dir+"/ca.crt", "create A", "topics"); exit != 0 || stdout != "A\n" {
		t.Errorf("over ssl: exit %d, %q, %q", exit, stdout, stderr)
	}
	if stdout, stderr, exit := ssl(dir+"/other/ca.crt", "create B"); exit == 0 || !strings.Contains(stderr, "certificate") {
		t.Errorf("with another CA: exit %d, %q, %q", exit, stdout, stderr)
	}
	if stdout, stderr, exit := peers.Admin(t, at("tcp"), "--Ice.Override.Timeout=2000", "create C"); exit == 0 {
		t.Errorf("plain TCP to the SSL port: exit %d, %q, %q", exit, stdout, stderr)
	}
	if got := n.Must("topics"); got != "A\n" {
		t.Errorf("topics = %q, want A", got)
	}
}
