package clitest

import (
	"bytes"
	"context"
	"crypto/x509"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"floe/cmd/node/internal/cli/command"
	"floe/scripts/floetest"
)

// RunScripts runs the sessions in testdata. "floe" runs a command in this process, and "exec floe-bin" in a new one.
// "node" starts a node on free ports and waits until it is ready. "halt" stops it as SIGTERM would; the name "stop" is
// taken by testscript.
func RunScripts(t *testing.T) {
	_, _ = x509.SystemCertPool() // slow on first use, so load it before any command's timeout starts
	here, err := filepath.Abs(".")
	if err != nil {
		t.Fatal(err)
	}
	testscript.Run(t, testscript.Params{
		Dir: "testdata",
		Setup: func(e *testscript.Env) error {
			e.Setenv("HOME", e.WorkDir)
			e.Setenv("FLOE_TIMEOUT", floetest.Patience.String())
			e.Setenv("ICESTORM_EXPORT", filepath.Join(here, "../../../../../transport/ice/icestorm/testdata/odd.export"))
			e.Values[nodesKey] = map[string]*Running{}
			return nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"floe": cmdFloe, "code": cmdCode, "node": cmdNode, "halt": cmdHalt, "waitfor": cmdWaitFor,
			"voters": cmdVoters, "leaderless": cmdLeaderless, "ended": cmdEnded, "routes": cmdRoutes,
			"logged": cmdLogged, "recv": cmdRecv, "trace": cmdTrace, "sub": cmdSub, "heard": cmdHeard,
			"index": cmdIndex, "jointoken": cmdJoinToken, "keyid": cmdKeyID,
		},
	})
}

type key string

const nodesKey key = "nodes"

// scriptEnv looks up the script's environment, in which an empty variable counts as unset.
func scriptEnv(ts *testscript.TestScript) func(string) (string, bool) {
	return func(name string) (string, bool) {
		v := ts.Getenv(name)
		return v, v != ""
	}
}

// cmdFloe implements "floe [<FILE] ARGS...". It runs the command in this process, which is much faster than exec. FILE
// is its stdin.
func cmdFloe(ts *testscript.TestScript, neg bool, args []string) {
	in := ""
	if len(args) > 0 && strings.HasPrefix(args[0], "<") {
		in, args = ts.ReadFile(args[0][1:]), args[1:]
	}
	std := command.Process{In: strings.NewReader(in), Out: ts.Stdout(), Err: ts.Stderr(), Env: scriptEnv(ts)}
	code := Run(context.Background(), args, std)
	ts.Value(nodesKey).(map[string]*Running)["code"] = &Running{code: code}
	if (code != 0) != neg {
		ts.Fatalf("floe %q ended with %d", args, code)
	}
}

// cmdCode implements "code N", which checks the exit code of the last floe command.
func cmdCode(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: code N")
	}
	if got := ts.Value(nodesKey).(map[string]*Running)["code"].code; strconv.Itoa(got) != args[0] {
		ts.Fatalf("floe ended with %d, want %s", got, args[0])
	}
}

// cmdNode implements "node NAME [FLAGS...]". It starts a node with its data in $WORK/NAME, and sets FLOE_ADDR,
// $NAME_HTTP, $NAME_PEER, $NAME_ICE, $NAME_ICE_PORT, $NAME_RMR and $NAME_METRICS. If --http uses TLS, FLAGS must include
// --metrics.
func cmdNode(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) == 0 {
		ts.Fatalf("usage: node NAME [FLAGS...]")
	}
	name := args[0]
	flags := append(append([]string{"--data", ts.MkAbs(name), "--id", name}, FreePorts...), args[1:]...)
	r, address, ok := TryStartNode(flags...)
	ts.Defer(func() {
		r.Cancel()
		<-r.Done
		r.Done <- 0
	})
	if !ok {
		r.Cancel()
		ts.Fatalf("node %s did not become ready\n%s%s", name, r.Out.String(), r.Err.String())
	}
	ts.Value(nodesKey).(map[string]*Running)[name] = r
	peer, _ := AwaitMatch(&r.Out, `listening for peer +(\S+)`, nil)
	ts.Setenv("FLOE_ADDR", address)
	ts.Setenv(name+"_HTTP", address)
	ts.Setenv(name+"_PEER", peer)
	if !slices.Contains(args, "--ice") {
		port, _ := AwaitMatch(&r.Out, `listening for ice +\S+:(\d+)`, nil)
		ts.Setenv(name+"_ICE", "tcp -h 127.0.0.1 -p "+port)
		ts.Setenv(name+"_ICE_PORT", port)
	}
	ts.Setenv(name+"_METRICS", address)
	if !slices.Contains(args, "--rmr") {
		rmr, _ := AwaitMatch(&r.Out, `listening for rmr +(\S+)`, nil)
		ts.Setenv(name+"_RMR", rmr)
	}
	if slices.Contains(args, "--metrics") {
		metrics, _ := AwaitMatch(&r.Out, `listening for metrics +(\S+)`, nil)
		ts.Setenv(name+"_METRICS", metrics)
	}
}

// cmdRecv implements "recv NAME FLAGS...". It starts floe recv on a free port, and sets $NAME to its endpoint.
func cmdRecv(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) == 0 {
		ts.Fatalf("usage: recv NAME [FLAGS...]")
	}
	endpoint := background(ts, args[0], `listening on (\S+)`, append([]string{"recv", "--listen", "127.0.0.1:0"}, args[1:]...))
	ts.Setenv(args[0], endpoint)
}

// cmdTrace implements "trace NAME ARGS...". It starts floe trace, which ARGS must give --next, and waits until tracing
// has begun. "trace NAME admin -e COMMANDS" runs the trace in the shell instead.
func cmdTrace(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: trace NAME LINE...")
	}
	line := args[1:]
	if line[0] != "admin" {
		line = append([]string{"trace"}, line...)
	}
	background(ts, args[0], `waiting for .* at node (\S+)`, line)
}

// cmdSub implements "sub NAME ARGS...". It starts floe sub and waits until it has subscribed.
func cmdSub(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: sub NAME TOPIC... [FLAGS...]")
	}
	background(ts, args[0], `subscribed to (.+)\n`, append([]string{"sub"}, args[1:]...))
}

// background starts a command, waits until its stderr matches pattern, and returns the first submatch. In a script,
// "ended NAME" waits for the command to exit, and "halt NAME" interrupts it and saves its output.
func background(ts *testscript.TestScript, name, pattern string, line []string) string {
	r := &Running{Done: make(chan int, 1)}
	ctx, cancel := context.WithCancel(context.Background())
	r.Cancel = cancel
	env := func(name string) (string, bool) {
		v := ts.Getenv(name)
		return v, v != "" && (name == "FLOE_ADDR" || name == "FLOE_TIMEOUT")
	}
	go func() {
		std := command.Process{In: strings.NewReader(""), Out: &r.Out, Err: &r.Err, Env: env}
		r.Done <- Run(ctx, line, std)
	}()
	ts.Defer(func() {
		r.Cancel()
		<-r.Done
		r.Done <- 0
	})
	found, ok := AwaitMatch(&r.Err, pattern, nil)
	if !ok {
		ts.Fatalf("floe %q did not start\n%s", line, r.Err.String())
	}
	ts.Value(nodesKey).(map[string]*Running)[name] = r
	return found
}

// cmdJoinToken implements "jointoken NAME [FLAGS...]". It creates a join token and stores it in $NAME.
func cmdJoinToken(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) == 0 {
		ts.Fatalf("usage: jointoken NAME [FLAGS...]")
	}
	var out, errs bytes.Buffer
	std := command.Process{In: strings.NewReader(""), Out: &out, Err: &errs, Env: scriptEnv(ts)}
	if code := Run(context.Background(), append([]string{"token", "join"}, args[1:]...), std); code != 0 {
		ts.Fatalf("no token: %s", errs.String())
	}
	ts.Setenv(args[0], strings.TrimSpace(out.String()))
}

// cmdKeyID implements "keyid NAME [NOT]". It sets $NAME to the id of a gossip key other than NOT.
func cmdKeyID(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) == 0 {
		ts.Fatalf("usage: keyid NAME [NOT]")
	}
	var out bytes.Buffer
	std := command.Process{In: strings.NewReader(""), Out: &out, Err: io.Discard, Env: scriptEnv(ts)}
	Run(context.Background(), []string{"keys", "list"}, std)
	for _, id := range regexp.MustCompile(`(?m)^[0-9a-f]{8}`).FindAllString(out.String(), -1) {
		if len(args) < 2 || id != args[1] {
			ts.Setenv(args[0], id)
			return
		}
	}
	ts.Fatalf("no id in %s", out.String())
}

// cmdHalt implements "halt NAME". It stops a node or background command, and saves its output in $WORK/NAME.out and
// NAME.err. "! halt NAME" expects a non-zero exit code.
func cmdHalt(ts *testscript.TestScript, neg bool, args []string) {
	if len(args) != 1 {
		ts.Fatalf("usage: halt NAME")
	}
	r := ts.Value(nodesKey).(map[string]*Running)[args[0]]
	code := r.End()
	r.Done <- code
	ts.Check(os.WriteFile(ts.MkAbs(args[0]+".out"), []byte(r.Out.String()), 0o644))
	ts.Check(os.WriteFile(ts.MkAbs(args[0]+".err"), []byte(r.Err.String()), 0o644))
	if (code != 0) != neg {
		ts.Fatalf("node %s ended with %d\n%s", args[0], code, r.Err.String())
	}
}

// cmdWaitFor implements "waitfor NAME N". It waits until a node has native subscribers of N topics.
func cmdWaitFor(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: waitfor NAME N")
	}
	await(ts, func() bool { return strings.Contains(metricsText(ts, args[0]), "\nfloe_native_topics "+args[1]+"\n") })
}

// cmdHeard implements "heard AT NAME TOPIC". It waits until node AT knows that node NAME has native subscribers of
// TOPIC.
func cmdHeard(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 3 {
		ts.Fatalf("usage: heard AT NAME TOPIC")
	}
	at := "http://" + ts.Getenv(args[0]+"_HTTP") + "/v1/trace/topic?topic=" + args[2]
	want := `{"topic":"` + args[2] + `","node":"` + args[1] + `"}` // an entry of "native"
	await(ts, func() bool { return strings.Contains(body(ts, at), want) })
}

// cmdVoters implements "voters NAME N". It waits until a node's cluster has N voters.
func cmdVoters(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: voters NAME N")
	}
	await(ts, func() bool { return strings.Contains(metricsText(ts, args[0]), "\nfloe_voters "+args[1]+"\n") })
}

// cmdLeaderless implements "leaderless NAME". It waits until a node has no leader.
func cmdLeaderless(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: leaderless NAME")
	}
	at := "http://" + ts.Getenv(args[0]+"_HTTP") + "/v1/status"
	await(ts, func() bool { return strings.Contains(body(ts, at), `"leader":""`) })
}

// cmdRoutes implements "routes NAME N". It waits until a node's local replica has N routes.
func cmdRoutes(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: routes NAME N")
	}
	await(ts, func() bool { return strings.Contains(metricsText(ts, args[0]), "\nfloe_routes "+args[1]+"\n") })
}

// cmdIndex implements "index NAME VAR". It sets $VAR to a node's applied index.
func cmdIndex(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: index NAME VAR")
	}
	m := regexp.MustCompile(`\nfloe_applied_index (\d+)\n`).FindStringSubmatch(metricsText(ts, args[0]))
	if m == nil {
		ts.Fatalf("node %s has no index", args[0])
	}
	ts.Setenv(args[1], m[1])
}

// cmdLogged implements "logged NAME TEXT". It waits until the output of a node or background command contains TEXT.
func cmdLogged(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: logged NAME TEXT")
	}
	r := ts.Value(nodesKey).(map[string]*Running)[args[0]]
	await(ts, func() bool {
		return strings.Contains(r.Err.String(), args[1]) || strings.Contains(r.Out.String(), args[1])
	})
}

// cmdEnded implements "ended NAME". It waits until a node or background command exits by itself with code 0.
func cmdEnded(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: ended NAME")
	}
	r := ts.Value(nodesKey).(map[string]*Running)[args[0]]
	select {
	case code := <-r.Done:
		r.Done <- code
		if code != 0 {
			ts.Fatalf("node %s ended with %d\n%s", args[0], code, r.Err.String())
		}
	case <-time.After(floetest.Patience):
		ts.Fatalf("node %s did not end", args[0])
	}
}

func metricsText(ts *testscript.TestScript, name string) string {
	return body(ts, "http://"+ts.Getenv(name+"_METRICS")+"/metrics")
}

func body(ts *testscript.TestScript, at string) string {
	resp, err := http.Get(at)
	ts.Check(err)
	defer resp.Body.Close()
	var b bytes.Buffer
	_, err = b.ReadFrom(resp.Body)
	ts.Check(err)
	return b.String()
}

// await polls until cond is true.
func await(ts *testscript.TestScript, cond func() bool) {
	for deadline := time.Now().Add(floetest.Patience); time.Now().Before(deadline); time.Sleep(20 * time.Millisecond) {
		if cond() {
			return
		}
	}
	ts.Fatalf("timed out waiting for the condition")
}
