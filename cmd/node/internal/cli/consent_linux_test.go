package cli

import (
	"os"
	"path/filepath"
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
	return address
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
		"policy set orders --durable --keep 1m", "policy remove orders", "apply " + dir + "/access", "access revoke cert:app"} {
		s := begin(command)
		s.expect(`(?s)(1 queued event|cert:app gains).*continue\?`)
		s.send("n\r")
		s.expect("not confirmed")
	}
	begin("apply --yes " + dir + "/access").expect(`(?s)saved what.*cert:app gains`)

	outdated := begin("apply --prune " + dir + "/graph")
	outdated.expect(`continue\?`)
	mustRun(t, address, "create", "later")
	outdated.send("y\r")
	outdated.expect("review the diff again")

	shell := begin("admin")
	shell.expect("floe> ")
	shell.send("destroy idle orders\r")
	shell.expect(`(?s)- subscriber billing.*continue\?`)
	shell.send("y\r")
	shell.expect("discarded 1 queued event")
	if out, _ := mustRun(t, address, "topics"); out != "later\n" {
		t.Errorf("topics: %q", out)
	}
}
