package cli

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"floe/scripts/floetest"
	"floe/transport/http/api"
	"floe/transport/http/client"
	"floe/transport/ice/proto"
)

// withDurableBacklog starts a node whose topic orders has one event for an absent subscriber.
func withDurableBacklog(t *testing.T) (address string) {
	_, address = start(t)
	queueDurableEvent(t, address)
	return address
}

func queueDurableEvent(t *testing.T, address string) {
	mustRun(t, address, "policy", "set", "orders", "--durable")
	proxy, err := proto.ParseProxy("billing:tcp -h 127.0.0.1 -p " + address[strings.LastIndex(address, ":")+1:]) // no Ice server
	if err != nil {
		t.Fatal(err)
	}
	c := client.New(client.Config{Addresses: []string{address}, Timeout: floetest.Patience})
	defer c.Close()
	_, err = c.ImportIceStorm(t.Context(), api.ImportIceStorm{Instance: "IceStorm", Topics: []string{"orders", "idle"},
		Receivers: []api.ImportReceiver{{Topic: "orders", Proxy: proto.AppendProxy(nil, &proxy, proto.Encoding11)}}})
	if err != nil {
		t.Fatal(err)
	}
	mustRun(t, address, "pub", "orders", "one")
}

func TestRestoreCountsTheDurableEventsOfASeparateSpool(t *testing.T) {
	data, spool, file := t.TempDir(), t.TempDir(), filepath.Join(t.TempDir(), "backup")
	node, address := start(t, "--data", data, "--spool-dir", spool, "--stop-timeout", "2s")
	queueDurableEvent(t, address)
	mustRun(t, address, "backup", file)
	node.done <- node.end()
	_, out, errs := runIn(t.Context(), nil, "restore", file, "--data", data, "--standby", "--diff")
	if !strings.Contains(out, "holds 1 durable event") || !strings.Contains(out, "floe salvage "+spool) {
		t.Errorf("the plan: %s%s", out, errs)
	}
}

func TestTerminalIsAskedBeforeDurableEventsGoOrAccessWidens(t *testing.T) {
	address, dir := withDurableBacklog(t), t.TempDir()
	mustRun(t, address, "access", "grant", "cert:app")
	for name, text := range map[string]string{"graph": "create idle", "access": "access grant cert:app --publish a"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	env := []string{"FLOE_ADDR=" + address, "FLOE_TIMEOUT=1m", "XDG_STATE_HOME=" + dir, "XDG_CACHE_HOME=" + dir, "TERM=xterm"}
	begin := func(command string) *ptyProcess { return startOnPTY(t, env, "floe-bin", strings.Fields(command)...) }
	for _, command := range []string{"destroy orders", "unsubscribe orders billing", "apply --prune " + dir + "/graph",
		"policy set orders --durable --keep 1m", "apply " + dir + "/access", "access revoke cert:app",
		"apply --json --prune " + dir + "/graph", "policy set orders --durable --max-age 1h --json"} {
		s := begin(command)
		s.expect(`(?s)(1 queued event|cert:app gains).*continue\?`)
		s.send("n\r")
		s.expect("not confirmed")
	}
	begin("apply --yes " + dir + "/access").expect(`(?s)saved what.*cert:app gains`)
	begin("apply " + dir + "/graph").expect("no change")
	begin("access revoke cert:app --json").expect(`"applied": true`)

	interrupted := begin("destroy orders")
	interrupted.expect(`continue\?`)
	interrupted.send("\x03")
	interrupted.expect("not confirmed")

	outdated := begin("apply --prune " + dir + "/graph")
	outdated.expect(`continue\?`)
	mustRun(t, address, "create", "later")
	outdated.send("y\r")
	outdated.expect("review the diff again")

	mustRun(t, address, "create", "plain")
	mustRun(t, address, "link", "plain", "idle")
	begin("destroy plain").expect(`(?s)- plain to idle.*- topic plain`)

	shell := begin("admin")
	shell.expect("floe> ")
	shell.send("destroy orders\r")
	shell.expect(`continue\?`)
	shell.send("n\r")
	shell.expect(`(?s)destroy orders: not confirmed.*floe> `)
	shell.send("destroy idle orders\r")
	shell.expect(`(?s)- subscriber billing.*continue\?`)
	shell.send("y\r")
	shell.expect("discarded 1 queued event")
	if out, _ := mustRun(t, address, "topics"); out != "later\n" {
		t.Errorf("topics: %q", out)
	}
}

func TestRestoreCountsOnlyTheEventsThatGo(t *testing.T) {
	const removals = "removes topics: idle, orders\nremoves subscribers, with their backlogs: billing of orders\n" +
		`removes backlogs: 1 queued event of topic "orders"`
	_, empty := start(t)
	address := withDurableBacklog(t)
	for source, discards := range map[string]bool{empty: true, address: false} {
		file := filepath.Join(t.TempDir(), "backup")
		mustRun(t, source, "backup", file)
		_, errs := applier(t, address, t.TempDir())(1, "", "restore", "--replace", file)
		if strings.Contains(errs, removals) != discards {
			t.Errorf("discards = %t: %s", discards, errs)
		}
	}
	mustRun(t, address, "destroy", "orders") // a stopping node would wait for the backlog
}

func TestNewAndRestoredTokensAreReported(t *testing.T) {
	const gain = "token:root becomes valid, with the role cluster on all topics"
	_, source := start(t)
	_, target := start(t)
	dir := t.TempDir()
	token, file := filepath.Join(dir, "token"), filepath.Join(dir, "backup")
	_, added := mustRun(t, source, "token", "add", "root", "--role", "cluster", "--out", token)
	mustRun(t, source, "backup", file, "--token-file", token)
	env := []string{"FLOE_ADDR=" + target, "FLOE_TIMEOUT=1m"}
	s := startOnPTY(t, env, "floe-bin", "restore", "--with-access", file)
	s.expect(`(?s)` + gain + `.*continue\?`)
	s.send("n\r")
	s.expect("not confirmed")
	_, restored := mustRun(t, target, "restore", "--with-access", file)
	_, _, offline := runIn(t.Context(), nil, "restore", "--with-access", file, "--data", filepath.Join(dir, "data"))
	for i, errs := range []string{added, restored, offline} {
		if !strings.Contains(errs, gain) {
			t.Errorf("command %d: %s", i, errs)
		}
	}
	if _, errs := mustRun(t, target, "token", "remove", "root", "--diff", "--token-file", token); !strings.Contains(errs, "needs no credentials") {
		t.Errorf("the plan of removing the last token: %s", errs)
	}
	startOnPTY(t, env, "floe-bin", "token", "remove", "root", "--json", "--token-file", token).expect(`"removed": 1`)
}

func TestAnswerNoLeavesTheStateUnchangedForAnyArguments(t *testing.T) {
	address, random := withDurableBacklog(t), rand.New(rand.NewPCG(1, 2))
	mustRun(t, address, "admin", "-e", "create a b c; link a b; link b orders; meid set h:1 m")
	before, _ := mustRun(t, address, "history")
	for round := range 12 {
		names := []string{"orders"}
		for range 1 + random.IntN(4) {
			names = slices.Insert(names, random.IntN(len(names)+1), []string{"a", "b", "c", "missing", "orders"}[random.IntN(5)])
		}
		args := append([]string{"destroy"}, names...)
		diff, _ := mustRun(t, address, append(args, "--diff")...)
		for _, name := range names {
			if got := strings.Count(diff, "- topic "+name+"\n"); got != 1 && name != "missing" {
				t.Errorf("%v: the plan has %s %d times: %s", args, name, got, diff)
			}
		}
		if round%2 == 1 {
			args = []string{"admin", "-e", strings.Join(args, " ")}
		}
		s := startOnPTY(t, []string{"FLOE_ADDR=" + address, "FLOE_TIMEOUT=1m"}, "floe-bin", args...)
		s.expect(strings.ReplaceAll(regexp.QuoteMeta(diff), "\n", `\s+`) + `(?s).*continue\?`)
		s.send("n\r")
		s.expect("nothing was changed")
	}
	if after, _ := mustRun(t, address, "history"); after != before {
		t.Errorf("the history has become %s", after)
	}
	mustRun(t, address, "destroy", "orders") // a stopping node would wait for the backlog
}

func TestPreviewIsObeyedOrRefused(t *testing.T) {
	_, address := start(t)
	dir := t.TempDir()
	if err := os.WriteFile(dir+"/routes", []byte("newrt|start\nmse|1000|-1|h:1\nnewrt|end\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	mustRun(t, address, "backup", dir+"/b")
	mustRun(t, address, "admin", "-e", `create "a "; meid set h:1 m`)
	mustRun(t, address, "policy", "set", "p", "--durable")
	mustRun(t, address, "routes", "listeners", "add", "127.0.0.1:1")
	before, _ := mustRun(t, address, "history")
	for line, want := range map[string]string{
		"routes,load,DIR/routes": "+ mse|1000", "meid,del,m,other": "- mme_ar|h:1|m", "policy,remove,p": "- policy p",
		"policy,set,q,--max-age,1s": "+ policy q", "token,add,t,--role,cluster": "+ token t", "destroy,a ": `- topic "a "`,
		"access,grant,cert:c": "nothing was changed", "clusters,remove,x": "no cluster is named",
		"restore,DIR/b,--replace,--yes": "removes topics", "restore,DIR/b,--data,DIR/new": "backup: 0 topics",
		"restore,DIR/b,--replace,--json": `"changes_routes": true`, "drain": "has no --diff",
		"token,add,a b,--role,cluster": "cannot add the token", "routes,load,DIR/routes,--if-version,1": "not 1",
		"routes,listeners,remove,127.0.0.1:1,other": "- 127.0.0.1:1\nnothing", "routes,listeners,add,h,127.0.0.1:1": "+ h:4561\nnothing",
		"routes,load,DIR/routes,--if-version,0": "fails if any were ever loaded",
		"routes,forget,h:1":                     "no RMR application is named",
		"create,b":                              "has no --diff", "routes,relay,on": "has no --diff", "routes,standby": "standby is off",
	} {
		args := strings.Split(strings.ReplaceAll(line, "DIR", dir), ",")
		runFloeAt(t, map[string]string{"FLOE_ADDR": address, "FLOE_CHECK": "true"}, args...)
		if _, out, errs := runFloeAt(t, map[string]string{"FLOE_ADDR": address, "FLOE_DIFF": "true"}, args...); !strings.Contains(out+errs, want) {
			t.Errorf("%s: got %s%s, want %q", line, out, errs, want)
		}
	}
	for line, want := range map[string]int{"routes listeners": 0, "revert --to 1 --yes": 2} {
		if code, _, errs := runFloeAt(t, map[string]string{"FLOE_ADDR": address, "FLOE_CHECK": "true"}, strings.Fields(line)...); code != want {
			t.Errorf("%s: exit %d: %s", line, code, errs)
		}
	}
	_, err := os.Stat(dir + "/new")
	if after, _ := mustRun(t, address, "history"); after != before || err == nil {
		t.Errorf("a directory was created, or the history has become %s", after)
	}
	if out, _ := mustRun(t, address, "restore", dir+"/b", "--replace", "--diff"); !strings.Contains(out, "removes topics") {
		t.Errorf("stdout of restore --diff: %q", out)
	}
	startOnPTY(t, []string{"FLOE_ADDR=" + address, "FLOE_TIMEOUT=1m"}, "floe-bin", "routes", "load", dir+"/routes").expect(`(?s)\+ mse\|1000.*loaded: 1 route`)
	mustRun(t, address, "token", "add", "root", "--role", "cluster", "--out", dir+"/root")
	if out, _ := mustRun(t, address, "token", "add", "t", "--publish", "a", "--diff", "--token-file", dir+"/root"); !strings.Contains(out, "+ may publish a") {
		t.Errorf("the plan of a token with a grant: %q", out)
	}
}

func TestPlansQuoteOnlyNamesWithHiddenSpaces(t *testing.T) {
	for name, want := range map[string]string{"a b": "a b", " a": `" a"`, "a\u00a0b": `"a\u00a0b"`} {
		if got := markSpaces(name); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
