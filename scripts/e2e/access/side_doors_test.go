package access

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/peers"
	"floe/scripts/suite/ice"
	"floe/transport/http/api"
	"floe/transport/ice/proto"
)

var lab = []string{"--publish", "lab.>", "--subscribe", "lab.>", "--manage", "lab.>"}

func (s *site) metrics(p principal) string {
	r, err := http.NewRequestWithContext(s.t.Context(), http.MethodGet, "http://"+s.HTTP()+"/metrics", nil)
	check(s.t, err)
	r.Close = true
	if p.token != "" {
		r.Header.Set("Authorization", "Bearer "+p.token)
	}
	response, err := http.DefaultClient.Do(r)
	check(s.t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	check(s.t, err)
	return string(body)
}

func TestGrantHidesOtherTopics(t *testing.T) {
	s := startSite(t)
	s.admin("apply", harness.TempFile(t,
		"create lab.a lab.b secret lob.a\nlink lab.a lab.b\nlink lab.a secret\nlink secret lab.b\n"))
	s.admin("routes", "load", harness.TempFile(t, "newrt|start\nmse|500|-1|topic:secret\nnewrt|end|1\n"))
	harness.SubscribeProxy(t, s.Node, "secret", "away:tcp -h "+s.IP+" -p 1", map[string]string{"retryCount": "-1"})
	team := s.addToken("team", append(lab, "--role", "cluster")...)
	s.admin(append([]string{"access", "grant", "127.0.0.0/24"}, lab...)...)
	c := s.http(team)
	watch := c.Watch(t.Context(), new(uint64(0)))
	defer watch.Close()
	trace, err := c.TraceEvents(t.Context(), "lab.a", 1, floetest.Patience)
	check(t, err)
	defer trace.Close()
	s.admin("pub", "secret", "x")
	s.admin("pub", "lab.a", "x")
	s.admin("create", "secret2", "lab.last")

	seen := map[string]string{"metrics": s.metrics(team)}
	for !strings.Contains(seen["watch"], "lab.last") {
		ev, err := watch.Next()
		check(t, err)
		seen["watch"] += fmt.Sprintf("%+v", ev.Change)
	}
	for seen["live trace"] == "" {
		line, err := trace.Next()
		check(t, err)
		if line.Event != nil {
			seen["live trace"] = fmt.Sprintf("%+v", line.Event)
		}
	}
	top, err := c.Top(t.Context())
	check(t, err)
	seen["top"] = fmt.Sprintf("%+v", top)
	for _, command := range []string{"topics", "topics --stale", "links", "graph",
		"subscribers --json lab.a", "history --all",
		"history --topic lab.b --json", "trace topic lab.a"} {
		seen[command] = s.must(team, strings.Fields(command)...)
	}
	seen["suggestion"] = s.as(team, "links", "lab.aa").Stderr
	seen["icestormadmin"], _, _ = peers.Admin(t, s.Ice(), "topics", "links", "subscribers lab.a")
	for what, text := range seen {
		if !strings.Contains(text, "lab.") || strings.Contains(text, "secret") || strings.Contains(text, "lob.a") {
			t.Errorf("%s shows too much or too little:\n%.3000s", what, text)
		}
	}
	if status := s.must(team, "status", "--json"); strings.Contains(status, "secret") {
		t.Errorf("status: %s", status)
	}
	for _, command := range []string{"links secret", "links missing", "subscribers secret", "history --topic secret",
		"trace topic secret", "trace topic secret --next 1", "link lab.b secret",
		"link secret lab.a", "unlink secret lab.b",
		"link lab.a west/secret", "unsubscribe secret away", "destroy secret",
		"routes show", "token add wider --role cluster",
		"access revoke token:team", "access list", "backup " + filepath.Join(t.TempDir(), "backup")} {
		if o := s.as(team, strings.Fields(command)...); o.Exit != 1 ||
			!strings.Contains(o.Stderr, "permission denied: token:team") {
			t.Errorf("want a denial: %v", o)
		}
	}

	s.admin("access", "revoke", "127.0.0.0/24", "--allow-widening")
	text := s.metrics(principal{})
	if strings.Contains(text, "secret") || strings.Contains(text, "lab.") || !strings.Contains(text, "floe_leader") {
		t.Errorf("metrics without credentials:\n%s", text)
	}
	wantPart(t, "the metrics for a wrong token", s.metrics(principal{token: "wrong"}), `"kind":"unauthorized"`)
	wantPart(t, "the administrator's metrics", s.metrics(s.root), `topic="secret"`)
	wantPart(t, "the administrator's metrics", s.metrics(s.root),
		`floe_access_denied_total{permission="administer",protocol="http"} 5`)
}

func TestScriptsAndRevertChangeOnlyManagedTopics(t *testing.T) {
	s := startSite(t)
	s.admin("create", "lab.a", "news", "secret")
	team := s.addToken("team", append(lab, "--subscribe", "news")...)
	index := func() string { return strings.Fields(s.admin("history", "--limit", "1"))[0] }
	for _, script := range []string{"create lab.b other\n", "link lab.a secret\n",
		"link lab.a news\n", "link news lab.a\n"} {
		s.refused(team, "permission denied", "apply", harness.TempFile(t, script))
		s.refused(team, "permission denied", "apply", "--check", harness.TempFile(t, script))
	}
	s.refused(team, "line 3: error: permission denied", "admin", "-e",
		"create lab.c\ncreate lab.d\ncreate other\ncreate lab.e") // lines 2 and 3 can share a request
	wantText(t, "after the script", s.admin("topics"), "lab.a\nlab.c\nlab.d\nlab.e\nnews\nsecret\n")
	s.admin("destroy", "lab.c", "lab.d", "lab.e")
	start := index()
	s.must(team, "apply", "--prune", harness.TempFile(t, "create lab.b\n"))
	wantText(t, "after pruning", s.admin("topics"), "lab.b\nnews\nsecret\n")
	s.admin("create", "secret2")
	if diff := s.must(team, "revert", "--to", start, "--yes"); strings.Contains(diff, "secret") {
		t.Errorf("revert shows %s", diff)
	}
	wantText(t, "after the revert", s.admin("topics"), "lab.a\nnews\nsecret\nsecret2\n")
	start = index()
	s.admin("destroy", "news")
	s.refused(team, `lacks manage on "news"`, "revert", "--to", start, "--yes")
}

func TestChangedGrantAppliesToOpenConnectionsAndSubscriptions(t *testing.T) {
	s := startSite(t)
	s.admin("apply", harness.TempFile(t, "create a b\nlink a b\n"))
	team := s.addToken("team", "--role", "publish")
	stream, err := s.http(team).Subscribe(t.Context(), []string{"a"})
	check(t, err)
	defer stream.Close()
	c, admin := s.nats(team), s.nats(s.root)
	wide, queued := c.subscribe("*", ""), c.subscribe("*", "q")
	c.publish("other")
	wantText(t, "before the grant", fmt.Sprint(c.received(wide), c.received(queued)), "[other] [other]")
	publisher := harness.DialIce(t, s.Node)
	check(t, publishOverIce(publisher, "a"))
	peers.Subscribe(t, harness.Service(s.Node), peers.CPP, "a")
	kept := peers.Subscribe(t, harness.Service(s.Node), peers.CPP, "b")

	wantPart(t, "dry run", s.admin("access", "grant", "127.0.0.0/24", "--subscribe", "b", "--check"),
		"would unsubscribe ")
	out := s.admin("access", "grant", "127.0.0.0/24", "--subscribe", "b", "--publish", "b")
	wantPart(t, "grant", out, " from a\n127.0.0.0/24 still receives the events of a, over its link to b\n")
	wantPart(t, "history", s.admin("history", "--limit", "1"), "set the grant of 127.0.0.0/24: unsubscribe ")
	peers.Publish(t, harness.Service(s.Node), peers.CPP, "b")
	kept.WaitEvents(1)
	wantPart(t, "Ice publisher", fmt.Sprint(publishOverIce(publisher, "a")), `127.0.0.0/24 lacks publish on "a"`)

	c.received(wide)
	c.received(queued)
	s.admin("access", "grant", "token:team", "--subscribe", "b", "--subscribe", "c")
	for err == nil {
		_, err = stream.Next()
	}
	wantPart(t, "HTTP stream", err.Error(), `token:team lacks subscribe on "a"`)
	c.publish("other")
	wantPart(t, "NATS publisher", fmt.Sprint(c.LastError()), `Permissions Violation for Publish to "other"`)
	admin.publish("other", "a", "c") // a is linked to b
	wantText(t, "after the grant", fmt.Sprint(c.received(wide), c.received(queued)), "[b c] [b c]")
	s.admin("access", "revoke", "token:team", "--allow-widening")
	c.publish("other")
	wantText(t, "after revoking it", fmt.Sprint(c.received(wide), c.received(queued)), "[other] [other]")
}

func TestLastAdministratorStays(t *testing.T) {
	t.Parallel()
	s := &site{Node: floetest.StartNode(t, "n1"), t: t}
	const lockout = "lock out the last administrator"
	s.refused(s.root, lockout, "access", "grant", "anonymous")
	s.refused(s.root, lockout, "token", "add", "root", "--role", "cluster", "--publish", "a")
	s.root = s.addToken("root", "--role", "cluster")
	s.refused(s.root, lockout, "access", "grant", "token:root", "--manage", ">")
	s.admin("access", "grant", "anonymous")
	s.refused(s.root, lockout, "token", "remove", "root")
	s.refused(s.root, `did you mean "root"`, "access", "grant", "token:rot")
	s.refused(s.root, "denied: anonymous lacks manage", "access", "check", "10.0.0.1", "manage", "a")
	wantPart(t, "check", s.admin("access", "check", "token:root", "manage", "a"), "allowed")
}

func TestRestoreWithAccess(t *testing.T) {
	s := startSite(t)
	s.admin("create", "lab.a", "secret")
	team, operator := s.addToken("team", lab...), s.addToken("ops", "--role", "operate")
	full, partial := filepath.Join(t.TempDir(), "full"), filepath.Join(t.TempDir(), "partial")
	wantPart(t, "backup", s.admin("backup", full), "3 tokens and 1 grant")
	wantPart(t, "an operator's backup", s.must(operator, "backup", partial), "left out: 3 tokens")
	if strings.Contains(harness.ReadFile(t, partial), "token:team") {
		t.Error("an operator's backup has the grants")
	}

	open := &site{Node: floetest.StartNode(t, "open"), t: t}
	open.refused(open.root, "not taken with the role cluster", "restore", partial)
	warning := open.as(open.root, "restore", "--with-access=false", full).Stderr
	wantPart(t, "restore", warning, "left out: 3 tokens and 1 grant")
	wantPart(t, "restore", warning, "its API is open")

	closed := &site{Node: floetest.StartNode(t, "closed"), t: t}
	wantPart(t, "restore", closed.admin("restore", full), "restored 3 tokens and 1 grant")
	for range 2 {
		_, err := closed.http(principal{}).Topics(t.Context())
		if e, ok := errors.AsType[*api.Error](err); !ok || e.Kind != api.Unauthorized {
			t.Errorf("without a token: %v", err)
		}
		wantText(t, "the team's topics", closed.must(team, "topics"), "lab.a\n")
		closed.Kill()
		closed.Start()
		closed.WaitReady()
	}
}

func publishOverIce(c *ice.Conn, topic string) error {
	id := proto.Identity{Name: topic + ".publish", Category: "IceStorm"}
	_, err := c.Call(ice.Request{Identity: id, Operation: "tick"}, floetest.Patience)
	return err
}

func TestCommandWithSeveralNamesFailsWithoutPermission(t *testing.T) {
	s := startSite(t)
	s.refused(s.addToken("team", "--manage", "a.>"), "permission denied", "create", "b.x", "b.y")
	s.refused(principal{token: "wrong"}, "unknown token", "create", "b.x", "b.y")
}
