package graph

import (
	"bytes"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"floe/cmd/node/internal/cli/clitest"
)

func TestTerminalIsAskedBeforeDurableEventsGoOrAccessWidens(t *testing.T) {
	address, dir := clitest.WithDurableBacklog(t), t.TempDir()
	clitest.MustRun(t, address, "access", "grant", "cert:app")
	for name, text := range map[string]string{"graph": "create idle; policy set orders --durable --keep 1m", "access": "access grant cert:app --publish a"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	env := []string{"FLOE_ADDR=" + address, "FLOE_TIMEOUT=1m", "XDG_STATE_HOME=" + dir, "XDG_CACHE_HOME=" + dir, "TERM=xterm"}
	begin := func(command string) *clitest.PTYProcess {
		return clitest.StartOnPTY(t, env, "floe-bin", strings.Fields(command)...)
	}
	for _, command := range []string{"destroy orders", "unsubscribe orders billing", "apply --prune " + dir + "/graph",
		"policy set orders --durable --keep 1m", "apply " + dir + "/access", "access revoke cert:app",
		"apply --json --prune " + dir + "/graph", "policy set orders --durable --max-age 1h --json"} {
		s := begin(command)
		s.Expect(`(?s)(1 queued event|cert:app gains).*continue\?`)
		s.Send("n\r")
		s.Expect("not confirmed")
	}
	begin("apply --yes " + dir + "/access").Expect(`(?s)saved what.*cert:app gains`)
	begin("apply " + clitest.WriteTemp(t, "idle", "create idle")).Expect("no change")
	begin("apply --yes " + dir + "/graph").Expect(`nothing was changed.*--allow-loss`)
	begin("access revoke cert:app --yes").Expect(`nothing was changed.*--allow-widening`)
	agree := func(command, result string) {
		s := begin(command)
		s.Expect(`(?s)cert:app gains.*continue\?`)
		s.Send("y\r")
		s.Expect(result)
	}
	agree("access revoke cert:app --json", `"applied": true`)
	clitest.MustRun(t, address, "access", "grant", "cert:app")
	agree("apply --prune "+clitest.WriteTemp(t, "access.txt", "access default allow"), "saved what")
	if out, _ := clitest.MustRun(t, address, "access", "list"); strings.Contains(out, "cert:app") {
		t.Errorf("grants: %q", out)
	}

	interrupted := begin("destroy orders")
	interrupted.Expect(`continue\?`)
	interrupted.Send("\x03")
	interrupted.Expect("not confirmed")

	outdated := begin("apply --prune " + dir + "/graph")
	outdated.Expect(`continue\?`)
	clitest.MustRun(t, address, "create", "later")
	outdated.Send("y\r")
	outdated.Expect("review the diff again")

	clitest.MustRun(t, address, "create", "plain")
	clitest.MustRun(t, address, "link", "plain", "idle")
	begin("destroy plain").Expect(`(?s)- plain to idle.*- topic plain`)

	shell := begin("admin")
	shell.Expect("floe> ")
	shell.Send("destroy orders\r")
	shell.Expect(`continue\?`)
	shell.Send("n\r")
	shell.Expect(`(?s)destroy orders: not confirmed.*floe> `)
	shell.Send("destroy idle orders\r")
	shell.Expect(`(?s)- subscriber billing.*continue\?`)
	shell.Send("y\r")
	shell.Expect("discarded 1 queued event")
	if out, _ := clitest.MustRun(t, address, "topics"); out != "later\n" {
		t.Errorf("topics: %q", out)
	}
}

func TestYesOnATerminalPermitsWhatAScriptIsRefused(t *testing.T) {
	address, dir := clitest.WithDurableBacklog(t), t.TempDir()
	floe := clitest.Runner(t, address, dir)
	token := filepath.Join(dir, "root.token")
	floe(0, "link idle Old/X --at @new", "apply", "-")
	floe(0, "", "token", "add", "root", "--role", "cluster", "--out", token)
	floe(0, "", "access", "grant", "127.0.0.1", "--subscribe", "orders", "--token-file", token)
	floe(0, "", "access", "default", "deny", "--token-file", token)

	env := []string{"FLOE_ADDR=" + address, "FLOE_TIMEOUT=1m", "XDG_STATE_HOME=" + dir, "FLOE_TOKEN_FILE=" + token, "TERM=xterm"}
	for _, c := range []struct{ script, warning string }{
		{"link idle Old/X --at @old", "this may cut off the present target"},
		{"access default allow", "this widens access"},
		{"policy set orders --durable --max-age 1h", "may discard 1 queued event"},
	} {
		args := []string{"apply", "--prune", "--only", "links", "--token-file", token, clitest.WriteTemp(t, "old.txt", c.script)}
		floe(1, "", append(args, "--yes")...)

		s := clitest.StartOnPTY(t, env, "floe-bin", args...)
		s.Expect(`(?s)` + c.warning + `.*continue\?`)
		s.Send("y\r")
		s.Expect("to undo")
		clitest.WaitFor(t, func() bool {
			code, _, _ := clitest.RunAt(address, append(args, "--diff", "--exit-code")...)
			return code == 0
		})
	}
}

// A node of the last release refuses a request with that field.
func TestYesOnATerminalPermitsNoLossThatThePreviewLacks(t *testing.T) {
	_, address := clitest.StartNode(t)
	dir := t.TempDir()
	token := filepath.Join(dir, "root.token")
	clitest.MustRun(t, address, "token", "add", "root", "--role", "cluster", "--out", token)
	clitest.MustRun(t, address, "access", "default", "deny", "--token-file", token)

	node := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: address})
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if bytes.Contains(body, []byte("allow_loss")) {
			t.Errorf("the request permits a loss: %s", body)
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		node.ServeHTTP(w, r)
	}))
	defer proxy.Close()

	env := []string{"FLOE_ADDR=" + proxy.Listener.Addr().String(), "FLOE_TIMEOUT=1m", "XDG_STATE_HOME=" + dir, "FLOE_TOKEN_FILE=" + token}
	s := clitest.StartOnPTY(t, env, "floe-bin", "apply", clitest.WriteTemp(t, "old.txt", "access default allow"))
	s.Expect(`(?s)this widens access.*continue\?`)
	s.Send("y\r")
	s.Expect("to undo")
}

func TestAnswerNoLeavesTheStateUnchangedForAnyArguments(t *testing.T) {
	address, random := clitest.WithDurableBacklog(t), rand.New(rand.NewPCG(1, 2))
	clitest.MustRun(t, address, "admin", "-e", "create a b c; link a b; link b orders; meid set h:1 m")
	before, _ := clitest.MustRun(t, address, "history")
	for round := range 12 {
		names := []string{"orders"}
		for range 1 + random.IntN(4) {
			names = slices.Insert(names, random.IntN(len(names)+1), []string{"a", "b", "c", "missing", "orders"}[random.IntN(5)])
		}
		args := append([]string{"destroy"}, names...)
		diff, _ := clitest.MustRun(t, address, append(args, "--diff")...)
		for _, name := range names {
			if got := strings.Count(diff, "- topic "+name+"\n"); got != 1 && name != "missing" {
				t.Errorf("%v: the plan has %s %d times: %s", args, name, got, diff)
			}
		}
		if round%2 == 1 {
			args = []string{"admin", "-e", strings.Join(args, " ")}
		}
		s := clitest.StartOnPTY(t, []string{"FLOE_ADDR=" + address, "FLOE_TIMEOUT=1m"}, "floe-bin", args...)
		s.Expect(strings.ReplaceAll(regexp.QuoteMeta(diff), "\n", `\s+`) + `(?s).*continue\?`)
		s.Send("n\r")
		s.Expect("nothing was changed")
	}
	if after, _ := clitest.MustRun(t, address, "history"); after != before {
		t.Errorf("the history has become %s", after)
	}
	clitest.MustRun(t, address, "destroy", "orders") // a stopping node would wait for the backlog
}

func TestPreviewIsObeyedOrRefused(t *testing.T) {
	_, address := clitest.StartNode(t)
	dir := t.TempDir()
	if err := os.WriteFile(dir+"/routes", []byte("newrt|start\nmse|1000|-1|h:1\nnewrt|end\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	clitest.MustRun(t, address, "backup", dir+"/b")
	clitest.MustRun(t, address, "admin", "-e", `create "a "; meid set h:1 m`)
	clitest.MustRun(t, address, "policy", "set", "p", "--durable")
	clitest.MustRun(t, address, "routes", "listeners", "add", "127.0.0.1:1")
	before, _ := clitest.MustRun(t, address, "history")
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
		clitest.RunPatiently(t, map[string]string{"FLOE_ADDR": address, "FLOE_CHECK": "true"}, args...)
		if _, out, errs := clitest.RunPatiently(t, map[string]string{"FLOE_ADDR": address, "FLOE_DIFF": "true"}, args...); !strings.Contains(out+errs, want) {
			t.Errorf("%s: got %s%s, want %q", line, out, errs, want)
		}
	}
	for line, want := range map[string]int{"routes listeners": 0, "revert --to 1 --yes": 2} {
		if code, _, errs := clitest.RunPatiently(t, map[string]string{"FLOE_ADDR": address, "FLOE_CHECK": "true"}, strings.Fields(line)...); code != want {
			t.Errorf("%s: exit %d: %s", line, code, errs)
		}
	}
	_, err := os.Stat(dir + "/new")
	if after, _ := clitest.MustRun(t, address, "history"); after != before || err == nil {
		t.Errorf("a directory was created, or the history has become %s", after)
	}
	if out, _ := clitest.MustRun(t, address, "restore", dir+"/b", "--replace", "--diff"); !strings.Contains(out, "removes topics") {
		t.Errorf("stdout of restore --diff: %q", out)
	}
	clitest.StartOnPTY(t, []string{"FLOE_ADDR=" + address, "FLOE_TIMEOUT=1m"}, "floe-bin", "routes", "load", dir+"/routes").Expect(`(?s)\+ mse\|1000.*loaded: 1 route`)
	clitest.MustRun(t, address, "token", "add", "root", "--role", "cluster", "--out", dir+"/root")
	if out, _ := clitest.MustRun(t, address, "token", "add", "t", "--publish", "a", "--diff", "--token-file", dir+"/root"); !strings.Contains(out, "+ may publish a") {
		t.Errorf("the plan of a token with a grant: %q", out)
	}
}

func TestTerminalIsAskedBeforeAGroupsEventsGo(t *testing.T) {
	_, address := clitest.StartNode(t, "--stop-timeout", "100ms")
	clitest.Runner(t, address, t.TempDir())(0, "create orders; policy set orders --durable", "apply", "-")
	env := []string{"FLOE_ADDR=" + address, "FLOE_TIMEOUT=1m", "XDG_STATE_HOME=" + t.TempDir(), "TERM=xterm"}
	decline := func(command, reason string) {
		s := clitest.StartOnPTY(t, env, "floe-bin", strings.Fields(command)...)
		s.Expect(`(?s)` + reason + `.*continue\?`)
		s.Send("n\r")
		s.Expect("not confirmed")
	}
	clitest.MustRun(t, address, "group", "add", "orders", "billing")
	clitest.MustRun(t, address, "pub", "orders", "one")
	decline("group remove orders billing", "1 queued event")
}

func TestTerminalIsAskedOnlyBeforeSliceBreaksAConversion(t *testing.T) {
	address, dir := clitest.WithDurableBacklog(t), t.TempDir()
	env := []string{"FLOE_ADDR=" + address, "FLOE_TIMEOUT=1m", "XDG_STATE_HOME=" + dir, "TERM=xterm"}
	begin := func(args ...string) *clitest.PTYProcess { return clitest.StartOnPTY(t, env, "floe-bin", args...) }
	one := clitest.WriteTemp(t, "A.ice", "interface I { void f(); }")
	two := clitest.WriteTemp(t, "A.ice", "interface I { void f(); void g(); }")

	begin("slice", "load", one).Expect(`\+ operation ::I::f`)
	begin("slice", "load", two).Expect(`(?s)\+ operation ::I::g.*to undo`)

	script := clitest.WriteTemp(t, "slice.txt", `slice load "`+one+`"`)
	for _, args := range [][]string{{"slice", "load", one}, {"slice", "remove"}, {"apply", script}} {
		s := begin(args...)
		s.Expect(`(?s)- (slice )?operation ::I::g.*continue\?`)
		s.Send("n\r")
		s.Expect("not confirmed")
	}

	outdated := begin("slice", "remove")
	outdated.Expect(`continue\?`)
	begin("slice", "load", one, "--yes").Expect("to undo")
	outdated.Send("y\r")
	outdated.Expect("review the diff again")

	agreed := begin("slice", "remove")
	agreed.Expect(`continue\?`)
	agreed.Send("y\r")
	agreed.Expect("to undo")
}
