package cluster

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"floe/fsm"
	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/rmrapp"
	"floe/scripts/suite/ice"
	"floe/transport/http/api"
	"floe/transport/ice/proto"
)

// auditLine is what a node's log says of a change; from is not quoted where it holds no space.
var auditLine = regexp.MustCompile(`audit: change: from="?([^"=]*?)"? what="(.*)" index=(\d+) outcome=(\w+)`)

// record is an audit line.
type record struct {
	from, what, outcome string
	index               uint64
}

func records(t *testing.T, n *floetest.Node) []record {
	t.Helper()
	var out []record
	for _, m := range auditLine.FindAllStringSubmatch(n.Log(), -1) {
		index, err := strconv.ParseUint(m[3], 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		out = append(out, record{m[1], m[2], m[4], index})
	}
	return out
}

// unescape removes the backslashes that the log adds to quoted values.
func unescape(text string) string { return strings.ReplaceAll(text, `\`, "") }

// callLine is what a node's log says of a call that is no change of the state.
var callLine = regexp.MustCompile(`audit: call: from="(http [^"]*)" call="([^"]*)" what="(.*)" outcome=(.*)`)

// auditedAs has what the line of each kind of change says, for all that somebody can ask for. What is done over Ice and over
// HTTP is there for both.
var auditedAs = map[fsm.Kind][]string{
	fsm.KindCreateTopic:     {`http.*: create A$`, `ice.*: create I$`},
	fsm.KindDestroyTopic:    {`http.*: unlink D from E, cost 7, destroy E$`, `ice.*: destroy I$`},
	fsm.KindLink:            {`http.*: cost of A to B from 3 to 4$`, `ice.*: link I to J with cost 2$`},
	fsm.KindUnlink:          {`http.*: unlink A from B, cost 4$`, `ice.*: unlink I from J, cost 2$`},
	fsm.KindSubscribe:       {`ice.*: subscribe cat/nobody to A$`},
	fsm.KindUnsubscribe:     {`http.*: unsubscribe cat/nobody from A$`},
	fsm.KindBatch:           {`http.*: create D, create E, link D to E with cost 7$`},
	fsm.KindRevert:          {`http.*: back to index \d+: destroy G$`},
	fsm.KindSetCluster:      {`http.*: add cluster \\"east\\"$`},
	fsm.KindDropCluster:     {`http.*: remove cluster \\"east\\"$`},
	fsm.KindChangeRoutes:    {`http.*: 1 MEID changed: gnb deleted$`},
	fsm.KindCommitRoutes:    {`http.*: 3 routes changed: .*, 12000 MEIDs changed`},
	fsm.KindChangeListeners: {`http.*: RMR listeners: add 127.*:9$`},
	fsm.KindSetRelay:        {`http.*: relay on for type 7$`},
	fsm.KindChangeFacts:     {`nbi.*: update derived routes: .*gnb1 now at`},
	fsm.KindCommitRestore:   {`http.*: restore a backup$`},
	fsm.KindSetToken:        {`http.*: add token \\".*\\"$`},
	fsm.KindDropToken:       {`http.*: remove token \\".*\\"$`},
}

// checkKinds checks that each kind of change left the lines that it should have.
func checkKinds(t *testing.T, done map[uint64]record) {
	t.Helper()
	var lines []string
	for _, r := range done {
		lines = append(lines, r.from+": "+r.what)
	}
	for _, kind := range fsm.Asked() {
		if len(auditedAs[kind]) == 0 {
			t.Errorf("changes of kind %d are not among those whose lines are looked at", kind)
		}
		for _, want := range auditedAs[kind] {
			if !slices.ContainsFunc(lines, regexp.MustCompile("^"+want).MatchString) {
				t.Errorf("no line %s, of kind %d: %q", want, kind, lines)
			}
		}
	}
}

// overIce makes changes by the operations of Ice.
func overIce(t *testing.T, n *floetest.Node) {
	t.Helper()
	conn := harness.DialIce(t, n)
	call := func(id proto.Identity, operation string, encaps []byte) {
		t.Helper()
		if _, err := conn.Call(ice.Request{Identity: id, Operation: operation, Mode: proto.ModeNormal, Encaps: encaps}, floetest.Patience); err != nil {
			t.Fatalf("%s: %v", operation, err)
		}
	}
	call(ice.Manager, "create", ice.Text("I"))
	call(ice.Manager, "create", ice.Text("J"))
	target, err := conn.TopicProxy("J", floetest.Patience)
	if err != nil {
		t.Fatal(err)
	}
	encaps, start := proto.BeginEncapsulation(nil, proto.Encoding11)
	encaps = proto.AppendProxy(encaps, &target, proto.Encoding11)
	source := proto.Identity{Name: "topic.I", Category: "IceStorm"}
	call(source, "link", proto.EndEncapsulation(proto.AppendInt32(slices.Clone(encaps), 2), start))
	call(source, "unlink", proto.EndEncapsulation(encaps, start))
	call(source, "destroy", nil)
}

// S14: whichever node and face is asked for a change, it leaves one line there, with who, what, index and outcome, and the
// history of every node names the same. What is refused leaves its line and nothing else. What is no change of the state
// leaves a line as well, and the history says who had a node removed.
func TestEveryChangeLeavesOneRecord(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	other := floetest.StartNode(t, "other")
	other.Must("create", "X")
	other.Must("backup", filepath.Join(dir, "backup"))
	secret := filepath.Join(dir, "secret")
	harness.WriteFile(t, secret, "YWFhYWFhYWFhYWFhYWFhYQ==\n")
	c := floetest.StartCluster(t, 3, "--timing", "wan", "--nbi", ":3800", "--gossip-key-file", secret)
	file := func(name, text string) string {
		at := filepath.Join(dir, name)
		harness.WriteFile(t, at, text)
		return at
	}
	for i, args := range [][]string{
		{"restore", filepath.Join(dir, "backup")}, {"create", "A"}, {"create", "B"}, {"link", "A", "B", "3"}, {"link", "A", "B", "4", "--replace"}, {"unlink", "A", "B"},
		{"apply", file("graph", "create D E\nlink D E 7\n")},
		{"routes", "load", file("routes", "newrt|start\nmse|1|-1|10.0.0.1:4560\nnewrt|end|1\n")},
		{"routes", "load", file("many", manyRoutes(12_000))},
		{"meid", "set", "10.0.0.1:38000", "gnb"}, {"meid", "del", "gnb"}, {"destroy", "E"},
		{"token", "join"}, {"routes", "relay", "on", "--mtype", "7"},
		{"clusters", "add", "east", other.Peer()}, {"clusters", "remove", "east"}, {"create", "F"},
		{"import", "icestorm", "--leave-out", "../../../transport/ice/icestorm/testdata/odd.export"},
	} {
		c.Nodes[i%3].Must(args...)
	}
	h, err := c.Nodes[0].Client(floetest.Patience).History(t.Context(), nil, 1, false)
	if err != nil {
		t.Fatal(err)
	}
	tokens, err := c.Nodes[0].Client(floetest.Patience).Tokens(t.Context())
	if err != nil || len(tokens) != 1 {
		t.Fatalf("tokens %v, %v", tokens, err)
	}
	c.Nodes[2].Must("token", "remove", tokens[0].Name)
	c.Nodes[0].Must("routes", "listeners", "add", c.Nodes[0].IP+":9")
	c.Nodes[1].Must("create", "G")
	c.Nodes[2].Must("revert", "--to", strconv.FormatUint(h.Changes[0].Index, 10), "--yes")
	answer, err := http.Post("http://"+c.Nodes[1].IP+":3800/ric/v1/handles/e2t", "application/json", strings.NewReader(`{"E2TAddress":"`+floetest.NewIP(t)+`:38000","ranNamelist":["gnb1"]}`))
	if err != nil {
		t.Fatal(err)
	}
	answer.Body.Close()
	harness.SubscribeProxy(t, c.Nodes[1], "A", "cat/nobody:tcp -h "+c.Nodes[1].IP+" -p 9 -t 2000", map[string]string{"retryCount": "-1"})
	c.Nodes[2].Must("unsubscribe", "A", "cat/nobody")
	overIce(t, c.Nodes[1])
	wantExit(t, c.Nodes[0].Floe("create", "A"), 1, "topic exists")
	c.WaitSame()
	// The last line of each is there a moment after the answer.
	c.Nodes[0].WaitLog("outcome=refused")
	c.Nodes[1].WaitLog(`what="destroy I"`)
	c.Nodes[2].WaitLog(`unsubscribe cat/nobody from A`)

	const changes = 30
	done := map[uint64]record{}
	for i, n := range c.Nodes {
		refused := 0
		for _, r := range records(t, n) {
			if _, twice := done[r.index]; twice && r.outcome == "done" {
				t.Errorf("%s: a second line about %+v", n.ID, r)
			}
			switch {
			case r.outcome == "done" && r.from != "" && r.what != "":
				done[r.index] = r
			case r.outcome == "refused" && r.what == "create A":
				refused++
			default:
				t.Errorf("%s: %+v", n.ID, r)
			}
		}
		if want := map[int]int{0: 1}[i]; refused != want {
			t.Errorf("%s: %d lines about what was refused, want %d\n%s", n.ID, refused, want, n.Log())
		}
	}
	if len(done) != changes {
		t.Errorf("%d lines about changes, want %d: %v", len(done), changes, done)
	}
	checkKinds(t, done)
	for _, n := range c.Nodes {
		h, err := n.Client(floetest.Patience).History(t.Context(), nil, 1000, true)
		if err != nil {
			t.Fatal(err)
		}
		told := 0
		for _, r := range h.Changes {
			if r.From == "" || r.ByNode {
				continue
			}
			told++
			if got := done[r.Index]; got.from != r.From || unescape(got.what) != unescape(r.Text) {
				t.Errorf("%s: the history says %q, %q of index %d, the audit line %+v", n.ID, r.From, r.Text, r.Index, got)
			}
		}
		if told != len(done) {
			t.Errorf("%s: %d changes in the history, %d audit lines", n.ID, told, len(done))
		}
	}
	checkCallLines(t, c)
}

// checkCallLines makes the calls that are no change of the state.
func checkCallLines(t *testing.T, c *floetest.Cluster) {
	t.Helper()
	asked := c.Nodes[0]
	if c.WaitLeader() == c.Nodes[1] { // a busy machine may have had it elected; it is to be handed leadership
		c.Nodes[1].Must("transfer", asked.ID)
		c.WaitLeader()
	}
	for _, args := range [][]string{{"settings", "queue-events", "5000"}, {"transfer", "n2"}, {"drain"}, {"drain", "--undo"}} {
		asked.Must(args...)
	}
	wantExit(t, asked.Floe("keys", "use", "0000"), 1, "does not have the key")
	wantExit(t, asked.Floe("remove", "nobody"), 1, "not in the cluster")
	asked.Must("remove", "n3")
	asked.WaitLog(`what="remove node \"n3\""`)
	want := []string{
		`POST /v1/settings: set \"queue-events\" to \"5000\": done`, `POST /v1/transfer: transfer leadership to \"n2\": done`, "POST /v1/drain: drain this node: done",
		"POST /v1/drain: return the node to service: done", `POST /v1/keys: use the gossip key \"0000\": refused`, `POST /v1/remove: remove node \"nobody\": refused`,
		`POST /v1/remove: remove node \"n3\": done`,
	}
	var got []string
	from := ""
	for _, m := range callLine.FindAllStringSubmatch(asked.Log(), -1) {
		outcome, _, _ := strings.Cut(m[4], " reason=")
		got, from = append(got, m[2]+": "+m[3]+": "+outcome), m[1]
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("lines about calls (-want +got):\n%s", diff)
	}
	h, err := asked.Client(floetest.Patience).History(t.Context(), nil, 1000, true)
	if err != nil {
		t.Fatal(err)
	}
	by := ""
	for _, r := range h.Changes {
		if r.Op == "member_gone" {
			by = r.From
		}
	}
	if by == "" || by != from {
		t.Errorf("the history says that %q had n3 removed, the audit line %q", by, from)
	}
}

// S13: secrets are in the files that are made for them, which nobody else may read, and in nothing that a node says: its
// log, its answers, the list of processes.
func TestSecretsStayInTheirFiles(t *testing.T) {
	t.Parallel()
	dir := floetest.Certs(t, "demo", []string{"node", "--id", "n1"}, []string{"node", "--id", "n2"})
	gossip := map[string]string{"secret": "cGxhbnRlZC1zZWNyZXQtb2YtdGhlLWdvc3NpcC1BQUE=", "new": "cGxhbnRlZC1zZWNyZXQtb2YtdGhlLWdvc3NpcC1CQkI="}
	for name, text := range gossip {
		harness.WriteFile(t, filepath.Join(dir, name), text)
	}
	c := floetest.NewCluster(t, 2, "--insecure=http", "--log-level", "trace")
	for _, n := range c.Nodes {
		n.Flags = append(n.Flags, floetest.WithCerts(dir, n.ID)...)
	}
	n := c.Nodes[0]
	n.Start()
	n.WaitReady()
	used := strings.TrimSpace(n.Must("token", "join"))
	harness.WriteFile(t, filepath.Join(dir, "join"), used)
	c.Nodes[1].Start("--join", n.Peer(), "--join-token-file", filepath.Join(dir, "join"))
	c.WaitVoters(2)
	n.Must("keys", "add", filepath.Join(dir, "new"))
	n.Must("create", "A")
	n.Must("backup", filepath.Join(dir, "backup"))
	root := strings.TrimSpace(n.Must("token", "add", "root", "--role", "cluster"))
	file := filepath.Join(dir, "root")
	harness.WriteFile(t, file, root)
	with := []string{"--token-file", file}
	secrets := map[string]string{
		"gossip, old": gossip["secret"], "gossip, new": gossip["new"], "gossip, plain": "planted-secret-of-the-gossip", "root": root, "join, used": used,
		"key of n1": firstLine(t, filepath.Join(dir, "n1.key")), "key of n2": firstLine(t, filepath.Join(dir, "n2.key")),
		"ci":   strings.TrimSpace(n.Must(append([]string{"token", "add", "ci", "--role", "operate"}, with...)...)),
		"join": strings.TrimSpace(n.Must(append([]string{"token", "join"}, with...)...)),
	}
	wantExit(t, n.Floe("topics"), 1, "token")
	said := map[string]string{"backup": harness.ReadFile(t, filepath.Join(dir, "backup"))}
	for _, args := range [][]string{{"status"}, {"status", "--json"}, {"members", "--json"}, {"token", "list", "--json"}, {"history", "--all", "--json"}, {"keys", "list", "--json"}, {"settings", "--json"}} {
		said["floe "+strings.Join(args, " ")] = n.Must(append(args, with...)...)
	}
	for _, node := range c.Nodes {
		_, said["metrics of "+node.ID] = floetest.Get(node.HTTP(), "/metrics")
		said["log of "+node.ID] = node.Log()
		said["command line of "+node.ID] = harness.ReadFile(t, fmt.Sprintf("/proc/%d/cmdline", node.PID()))
	}
	for place, text := range said {
		if text == "" {
			t.Errorf("%s is empty", place)
		}
		for name, secret := range secrets {
			if secret == "" || strings.Contains(text, secret) {
				t.Errorf("%s holds the secret %s", place, name)
			}
		}
	}
	for _, node := range c.Nodes {
		holds := secretsIn(t, node.Dir, secrets)
		for path, names := range holds {
			if filepath.Base(path) != "gossip-keys.json" || strings.Contains(strings.Join(names, " "), "root") {
				t.Errorf("%s holds %v", path, names)
			}
		}
		if len(holds) != 1 {
			t.Errorf("%s: files that hold secrets: %v, want the one for those of the gossip", node.ID, holds)
		}
	}
}

// firstLine is the first line of what a PEM file holds.
func firstLine(t *testing.T, path string) string {
	t.Helper()
	return strings.Split(harness.ReadFile(t, path), "\n")[1]
}

// secretsIn names the files below a directory that hold secrets; each has to be its owner's alone.
func secretsIn(t *testing.T, dir string, secrets map[string]string) map[string][]string {
	t.Helper()
	out := map[string][]string{}
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) { // the node goes on with its files
			return nil
		}
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		b, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil {
			return err
		}
		text := string(b)
		for name, secret := range secrets {
			if strings.Contains(text, secret) {
				out[path] = append(out[path], name)
			}
		}
		info, err := d.Info()
		if err == nil && len(out[path]) > 0 && info.Mode().Perm() != 0o600 {
			t.Errorf("%s has mode %v", path, info.Mode())
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// U08: each cause has a kind and an exit code, and the same words in the answer of the API, on the command line and in the
// log. TestDiskFull has the cause that is left: no space, exit 5.
func TestCausesAreToldApart(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 2)
	n := c.Nodes[0]
	n.Must("create", "A", "B")
	n.Must("link", "A", "B", "1")
	calls := n.Client(floetest.Patience)
	create := func(name string) func() error {
		return func() error { _, err := calls.Create(t.Context(), name); return err }
	}
	link := func(to string) func() error {
		return func() error { _, err := calls.Link(t.Context(), api.NewLink{From: "A", To: to}); return err }
	}
	check := func(kind api.Kind, exit int, call func() error, args ...string) {
		t.Helper()
		var e *api.Error
		if err := call(); !errors.As(err, &e) || e.Kind != kind || e.Message == "" {
			t.Errorf("%q over HTTP: %v, want the kind %s", args, err, kind)
			return
		}
		wantExit(t, n.Floe(args...), exit, "error: "+e.Message)
		n.WaitLog("reason=" + strconv.Quote(e.Message))
	}
	long := strings.Repeat("x", 300)
	check(api.InvalidName, 1, create(long), "create", long)
	check(api.TopicExists, 1, create("A"), "create", "A")
	check(api.NoSuchTopic, 1, link("none"), "link", "A", "none")
	check(api.LinkExists, 1, link("B"), "link", "A", "B")
	// The time limit: a copy that does not come to be as far as was asked for, and a node that hangs.
	if code, body := getAt(t, n.HTTP(), "/v1/topics?stale=1", http.Header{"Floe-Index": {"1000000"}, "Floe-Timeout": {"200"}}); code != 503 || !strings.Contains(body, `"kind":"timeout"`) {
		t.Errorf("a copy that is not as far: %d %s", code, body)
	}
	n.Signal(syscall.SIGSTOP)
	wantExit(t, n.Floe("topics", "--timeout", "1s"), 4, "no answer in time")
	n.Signal(syscall.SIGCONT)
	c.Nodes[1].Kill()
	n.WaitStatus("without quorum", func(s api.Status) bool { return s.Leader == "" })
	check(api.NoQuorum, 4, create("C"), "create", "C")
	wantExit(t, n.Floe("topics", "--addr", n.IP+":9"), 4, n.IP+":9", "no node listens there")
	wantExit(t, n.Floe("create", "C", "--timeout", "nonsense"), 2)
}

// getAt asks an address for a path, with headers.
func getAt(t *testing.T, address, path string, header http.Header) (code int, body string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+address+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Header = header
	answer, err := (&http.Client{Timeout: floetest.Patience, Transport: &http.Transport{DisableKeepAlives: true}}).Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	b, err := io.ReadAll(answer.Body)
	if err != nil {
		t.Fatal(err)
	}
	return answer.StatusCode, string(b)
}

// An application that asks for its table is noted, and one line says so; that it acknowledges is no change that anybody asked for.
func TestRegistrationLeavesOneLine(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "n1")
	n.Must("meid", "set", "10.0.0.1:38000", "gnb")
	app, err := rmrapp.Start(rmrapp.Config{RouteManager: net.JoinHostPort(n.IP, "4561"), Every: 200 * time.Millisecond, Forgiving: true})
	if err != nil {
		t.Fatal(err)
	}
	defer app.Close()
	c := n.Client(floetest.Patience)
	floetest.Eventually(t, floetest.Patience, func() error {
		apps, err := c.Apps(t.Context())
		if err == nil && (len(apps) != 1 || apps[0].VersionAcked == 0) {
			err = fmt.Errorf("apps: %+v", apps)
		}
		return err
	})
	n.WaitLog("audit: change: from=\"rtg ") // it may be noted after it was served
	n.Must("create", "A")
	n.WaitLog(`what="create A"`)
	var registered []string
	for _, r := range records(t, n) {
		switch {
		case strings.HasPrefix(r.what, "register app"):
			registered = append(registered, r.what)
		case !strings.HasPrefix(r.from, "http "):
			t.Errorf("a line about what nobody asked for: %+v", r)
		}
	}
	if len(registered) != 1 || !strings.Contains(registered[0], app.ID()) {
		t.Errorf("lines about registrations: %q, want one of %s", registered, app.ID())
	}
}
