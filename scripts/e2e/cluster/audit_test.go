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

// auditLine matches the log line for a change. The from field is quoted only if it contains a space.
var auditLine = regexp.MustCompile(`audit: change: from="?([^"=]*?)"? what="(.*)" index=(\d+) outcome=(\w+)`)

// auditRecord is a parsed audit line.
type auditRecord struct {
	from, what, outcome string
	index               uint64
}

func auditRecords(t *testing.T, n *floetest.Node) []auditRecord {
	t.Helper()
	var out []auditRecord
	for _, m := range auditLine.FindAllStringSubmatch(n.Log(), -1) {
		index, err := strconv.ParseUint(m[3], 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		out = append(out, auditRecord{m[1], m[2], m[4], index})
	}
	return out
}

// unescape removes the backslashes that the log adds to quoted values.
func unescape(text string) string { return strings.ReplaceAll(text, `\`, "") }

// callLine matches the audit line for an administrative call that does not change the replicated state.
var callLine = regexp.MustCompile(`audit: call: from="(http [^"]*)" call="([^"]*)" what="(.*)" outcome=(.*)`)

// wantAuditLines holds the expected audit lines for every kind of change that a client can request. Changes that are
// available over both Ice and HTTP have a pattern for each.
var wantAuditLines = map[fsm.Kind][]string{
	fsm.KindCreateTopic:     {`http.*: create A$`, `ice.*: create I$`},
	fsm.KindDestroyTopic:    {`http.*: destroy E, unlink D from E, cost 7$`, `ice.*: destroy I$`},
	fsm.KindLink:            {`http.*: cost of A to B from 3 to 4$`, `ice.*: link I to J with cost 2$`},
	fsm.KindUnlink:          {`http.*: unlink A from B, cost 4$`, `ice.*: unlink I from J, cost 2$`},
	fsm.KindSubscribe:       {`ice.*: subscribe cat/nobody to A$`},
	fsm.KindTakeOver:        {`ice.*: take over the subscription \\"nobody\\" of \\"A\\"$`},
	fsm.KindUnsubscribe:     {`http.*: unsubscribe cat/nobody from A$`},
	fsm.KindBatch:           {`http.*: create D, create E, link D to E with cost 7$`},
	fsm.KindRevert:          {`http.*: back to index \d+: destroy G$`},
	fsm.KindSetCluster:      {`http.*: add cluster \\"east\\"$`},
	fsm.KindReplaceCluster:  {`http.*: replace cluster \\"east\\"$`},
	fsm.KindDropCluster:     {`http.*: remove cluster \\"east\\"$`},
	fsm.KindChangeRoutes:    {`http.*: 1 MEID changed: gnb deleted$`},
	fsm.KindCommitRoutes:    {`http.*: 3 routes changed: .*, 12000 MEIDs changed`},
	fsm.KindChangeListeners: {`http.*: RMR listeners: add 127.*:9$`},
	fsm.KindSetStandby:      {`http.*: route manager standby on$`},
	fsm.KindSetRelay:        {`http.*: relay on for type 7$`},
	fsm.KindChangeFacts:     {`nbi.*: update derived routes: .*gnb1 now at`},
	fsm.KindCommitRestore:   {`http.*: restore a backup$`},
	fsm.KindSetToken:        {`http.*: add token \\".*\\"$`},
	fsm.KindSetGrant:        {`http.*: set the grant of 10.0.5.0/24$`},
	fsm.KindChangeAccess:    {`http.*: access grant cert:file publish A$`},
	fsm.KindDropGrant:       {`http.*: revoke the grant of 10.0.5.0/24$`},
	fsm.KindSetPolicy:       {`http.*: set policy a.> --durable$`},
	fsm.KindDropPolicy:      {`http.*: remove policy a.>$`},
	fsm.KindAddGroup:        {`http.*: add group billing to A$`},
	fsm.KindSetGroup:        {`http.*: prefetch of group billing of A from 0 to 2$`},
	fsm.KindDropGroup:       {`http.*: remove group billing from A$`},
	fsm.KindSetSlice:        {`http.*: load Slice definitions: add A.ice$`},
	fsm.KindDropSlice:       {`http.*: remove the Slice definitions: remove A.ice$`},
	fsm.KindRenewToken:      {`http.*: renew token \\"root\\"$`},
	fsm.KindRetireSecrets:   {`http.*: retire the former secrets of token \\"root\\"$`},
	fsm.KindDropToken:       {`http.*: remove token \\".*\\"$`},

	fsm.KindSetAccessDefault:  {`http.*: set the access default to allow$`},
	fsm.KindRevokeCertificate: {`http.*: revoke the certificate 0+$`},
}

// checkKinds checks that each kind of change produced its expected audit lines.
func checkKinds(t *testing.T, done map[uint64]auditRecord) {
	t.Helper()
	var lines []string
	for _, r := range done {
		lines = append(lines, r.from+": "+r.what)
	}
	for _, kind := range fsm.Asked() {
		if len(wantAuditLines[kind]) == 0 {
			t.Errorf("changes of kind %d have no entry in wantAuditLines", kind)
		}
		for _, want := range wantAuditLines[kind] {
			if !slices.ContainsFunc(lines, regexp.MustCompile("^"+want).MatchString) {
				t.Errorf("no line %s, of kind %d: %q", want, kind, lines)
			}
		}
	}
}

// changeOverIce creates, links, unlinks and destroys topics through Ice calls.
func changeOverIce(t *testing.T, n *floetest.Node) {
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

// Every change, on any node and protocol, logs one audit line on that node with the client, change, index and outcome.
// Every node's history agrees with it. A refused change logs a line but adds nothing to the history. Administrative
// calls log a line too, and the history records who removed a node.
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
		{"token", "join"}, {"routes", "relay", "on", "--mtype", "7"}, {"routes", "standby", "on"}, {"routes", "standby", "off"},
		{"clusters", "add", "east", other.Peer()}, {"clusters", "add", "east", floetest.StartNode(t, "next").Peer(), "--replace"},
		{"clusters", "remove", "east"}, {"create", "F"},
		{"policy", "set", "a.>", "--durable"}, {"policy", "remove", "a.>"},
		{"slice", "load", file("A.ice", "interface I { void f(); }")}, {"slice", "remove"},
		{"access", "grant", "10.0.5.0/24", "--publish", "A"}, {"access", "revoke", "10.0.5.0/24", "--allow-widening"},
		{"access", "default", "allow"}, {"cert", "revoke", strings.Repeat("0", 32)},
		{"import", "icestorm", "--leave-out", "--service-at", "127.0.0.1:44701",
			"../../../transport/ice/icestorm/testdata/odd.export"},
	} {
		c.Nodes[i%3].Must(args...)
	}
	h, err := c.Nodes[0].Client(floetest.Patience).History(t.Context(), nil, 1, false)
	if err != nil {
		t.Fatal(err)
	}
	tokens, err := c.Nodes[0].Client(floetest.Patience).Tokens(t.Context())
	if err != nil || len(tokens) != 1 {
		t.Fatalf("tokens = %v, %v, want one", tokens, err)
	}
	c.Nodes[2].Must("token", "remove", tokens[0].Name)
	c.Nodes[0].Must("routes", "listeners", "add", c.Nodes[0].IP+":9")
	c.Nodes[0].Must("apply", file("access", "access grant cert:file --publish A"))
	c.Nodes[1].Must("create", "G")
	c.Nodes[2].Must("revert", "--to", strconv.FormatUint(h.Changes[0].Index, 10), "--yes")
	answer, err := http.Post("http://"+c.Nodes[1].IP+":3800/ric/v1/handles/e2t", "application/json", strings.NewReader(`{"E2TAddress":"`+floetest.NewIP(t)+`:38000","ranNamelist":["gnb1"]}`))
	if err != nil {
		t.Fatal(err)
	}
	answer.Body.Close()
	harness.SubscribeProxy(t, c.Nodes[1], "A", "cat/nobody:tcp -h "+c.Nodes[1].IP+" -p 9 -t 2000", map[string]string{"retryCount": "-1"})
	c.Nodes[1].Must("policy", "set", "A", "--durable")
	harness.SubscribeProxy(t, c.Nodes[1], "A", "cat/nobody:tcp -h "+c.Nodes[1].IP+" -p 8 -t 2000", nil)
	c.Nodes[0].Must("group", "add", "A", "billing")
	c.Nodes[0].Must("group", "add", "A", "billing", "--prefetch", "2")
	c.Nodes[1].Must("group", "remove", "A", "billing")
	c.Nodes[2].Must("unsubscribe", "A", "cat/nobody")
	changeOverIce(t, c.Nodes[1])
	root := file("root", c.Nodes[0].Must("token", "add", "root", "--role", "cluster"))
	root = file("renewed", c.Nodes[0].Must("token", "renew", "root", "--token-file", root))
	c.Nodes[0].Must("token", "retire", "root", "--token-file", root)
	c.Nodes[0].Must("token", "remove", "root", "--allow-widening", "--token-file", root)
	wantExit(t, c.Nodes[0].Floe("create", "A"), 1, "topic exists")
	c.WaitSame()
	// An audit line is written shortly after the response, so wait for each node's last one.
	c.Nodes[0].WaitLog("outcome=refused")
	c.Nodes[1].WaitLog(`what="destroy I"`)
	c.Nodes[2].WaitLog(`unsubscribe cat/nobody from A`)

	const changes = 51
	done := map[uint64]auditRecord{}
	for i, n := range c.Nodes {
		refused := 0
		for _, r := range auditRecords(t, n) {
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
			t.Errorf("%s: %d audit lines for refusals, want %d\n%s", n.ID, refused, want, n.Log())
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
		inHistory := 0
		for _, r := range h.Changes {
			if r.From == "" || r.ByNode {
				continue
			}
			inHistory++
			if got := done[r.Index]; got.from != r.From || unescape(got.what) != unescape(r.Text) {
				t.Errorf("%s: the history says %q, %q of index %d, the audit line %+v", n.ID, r.From, r.Text, r.Index, got)
			}
		}
		if inHistory != len(done) {
			t.Errorf("%s: %d changes in the history, %d audit lines", n.ID, inHistory, len(done))
		}
	}
	checkCallLines(t, c)
}

// checkCallLines makes administrative calls that do not change the replicated state, and checks their audit lines.
func checkCallLines(t *testing.T, c *floetest.Cluster) {
	t.Helper()
	queried := c.Nodes[0]
	// On a busy machine n2 may have been elected already, but it must be a follower for the transfer below.
	if c.WaitLeader() == c.Nodes[1] {
		c.Nodes[1].Must("transfer", queried.ID)
		c.WaitLeader()
	}
	for _, args := range [][]string{{"settings", "queue-events", "5000"}, {"transfer", "n2"}, {"drain"}, {"drain", "--undo"}} {
		queried.Must(args...)
	}
	wantExit(t, queried.Floe("keys", "use", "0000"), 1, "does not have the key")
	wantExit(t, queried.Floe("remove", "nobody"), 1, "not in the cluster")
	queried.Must("remove", "n3")
	queried.WaitLog(`what="remove node \"n3\""`)
	want := []string{
		`POST /v1/settings: set \"queue-events\" to \"5000\": done`, `POST /v1/transfer: transfer leadership to \"n2\": done`, "POST /v1/drain: drain this node: done",
		"POST /v1/drain: return the node to service: done", `POST /v1/keys: use the gossip key \"0000\": refused`, `POST /v1/remove: remove node \"nobody\": refused`,
		`POST /v1/remove: remove node \"n3\": done`,
	}
	var got []string
	from := ""
	for _, m := range callLine.FindAllStringSubmatch(queried.Log(), -1) {
		outcome, _, _ := strings.Cut(m[4], " reason=")
		got, from = append(got, m[2]+": "+m[3]+": "+outcome), m[1]
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("lines about calls (-want +got):\n%s", diff)
	}
	h, err := queried.Client(floetest.Patience).History(t.Context(), nil, 1000, true)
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
		t.Errorf("n3 was removed by %q in the history, but by %q in the audit line", by, from)
	}
}

// Secrets are stored only in their own files, which only the owner can read. They appear in no log, response, backup or
// command line.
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
	outputs := map[string]string{"backup": harness.ReadFile(t, filepath.Join(dir, "backup"))}
	for _, args := range [][]string{{"status"}, {"status", "--json"}, {"members", "--json"}, {"token", "list", "--json"}, {"history", "--all", "--json"}, {"keys", "list", "--json"}, {"settings", "--json"}} {
		outputs["floe "+strings.Join(args, " ")] = n.Must(append(args, with...)...)
	}
	for _, node := range c.Nodes {
		_, outputs["metrics of "+node.ID] = floetest.Get(node.HTTP(), "/metrics")
		outputs["log of "+node.ID] = node.Log()
		outputs["command line of "+node.ID] = harness.ReadFile(t, fmt.Sprintf("/proc/%d/cmdline", node.PID()))
	}
	for place, text := range outputs {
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
				t.Errorf("%s holds the secrets %v, want secrets only in gossip-keys.json, and never the root token", path, names)
			}
		}
		if len(holds) != 1 {
			t.Errorf("%s: files that hold secrets: %v, want only the gossip key file", node.ID, holds)
		}
	}
}

// firstLine returns the first line of a PEM file's base64 body.
func firstLine(t *testing.T, path string) string {
	t.Helper()
	return strings.Split(harness.ReadFile(t, path), "\n")[1]
}

// secretsIn returns the names of the secrets in each file under dir. It fails the test if such a file's mode is not
// 0600.
func secretsIn(t *testing.T, dir string, secrets map[string]string) map[string][]string {
	t.Helper()
	out := map[string][]string{}
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) { // the running node may have deleted the file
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
			t.Errorf("%s has mode %v, want 0600", path, info.Mode())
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

// Each cause of failure has its own error kind, an exit code, and the same message in the API response, the CLI and the
// log. TestDiskFull covers the remaining cause: no space, with exit code 5.
func TestErrorKindsMatchInAPIAndCLIAndLog(t *testing.T) {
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
	// Timeouts: a replica that never reaches the requested index, and a frozen node.
	if code, body := getAt(t, n.HTTP(), "/v1/topics?stale=1", http.Header{"Floe-Index": {"1000000"}, "Floe-Timeout": {"200"}}); code != 503 || !strings.Contains(body, `"kind":"timeout"`) {
		t.Errorf("a replica behind the requested index: %d %s", code, body)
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

// getAt sends an HTTP GET request with the given headers.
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

// An application's first table request registers it, which logs one audit line. Its acknowledgements log none.
func TestAppRegistrationLogsOneAuditLine(t *testing.T) {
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
	n.WaitLog("audit: change: from=\"rtg ") // registration may finish after the table is sent
	n.Must("create", "A")
	n.WaitLog(`what="create A"`)
	var registered []string
	for _, r := range auditRecords(t, n) {
		switch {
		case strings.HasPrefix(r.what, "register app"):
			registered = append(registered, r.what)
		case !strings.HasPrefix(r.from, "http "):
			t.Errorf("unexpected audit line: %+v", r)
		}
	}
	if len(registered) != 1 || !strings.Contains(registered[0], app.ID()) {
		t.Errorf("lines about registrations: %q, want one of %s", registered, app.ID())
	}
}
