package rmr

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/rmrapp"
	"floe/transport/http/api"
)

// startWithRequestingXApp starts a node whose configuration names an application, and that application, which requests
// its table and has a control port of its own.
func startWithRequestingXApp(t *testing.T) (n *floetest.Node, app *rmrapp.App, host string) {
	t.Helper()
	host = floetest.NewIP(t)
	config := "PlatformComponents: [{name: E2MAN, fqdn: " + host + ", port: 4560}]\nmessagetypes: [HINT=40000]\n" +
		"PlatformRoutes: [{messagetype: HINT, subscriptionid: -1, endpoint: E2MAN}]\n"
	n = floetest.StartNode(t, "n1", "--nbi", ":3800", "--nbi-config", harness.TempFile(t, config))
	app = harness.StartApp(t, n, rmrapp.Config{Listen: host + ":4560", Control: host + ":4591", Every: 50 * time.Millisecond})
	waitAppList(t, n, ":4591", "current")
	return n, app, host
}

func waitAppList(t *testing.T, n *floetest.Node, words ...string) {
	t.Helper()
	floetest.Eventually(t, floetest.Patience, func() error {
		list := n.Must("routes", "apps")
		for _, word := range words {
			if !strings.Contains(list, word) {
				return fmt.Errorf("no %s in:\n%s", word, list)
			}
		}
		return nil
	})
}

func TestApplicationThatRestartsAsPassiveGetsItsTable(t *testing.T) {
	t.Parallel()
	n, app, host := startWithRequestingXApp(t)
	app.Close()
	n.WaitStatus("with the leader's report as its only problem", func(s api.Status) bool {
		return len(s.Problems) == 1 && strings.Contains(s.Problems[0], host+":4560 (connection refused)")
	})
	if err := startPassiveApp(t, host).WaitReady(harness.Context(t)); err != nil {
		t.Fatal(err)
	}

	if got := n.Must("routes", "lookup", "--mtype", "hint"); !strings.Contains(got, host+":4560") {
		t.Errorf("lookup by a configured name:\n%s", got)
	}
	if o := n.Floe("routes", "lookup", "--mtype", "RIC_INDICATON"); o.Exit != 2 || !strings.Contains(o.Stderr, "RIC_INDICATION") {
		t.Errorf("%v, want a suggestion", o)
	}
}

// subscribeAt adds port 4560 of host to subscription 7.
func subscribeAt(t *testing.T, n *floetest.Node, host string) {
	t.Helper()
	r, err := http.Post("http://"+n.IP+":3800/ric/v1/handles/xapp-subscription-handle", "application/json",
		strings.NewReader(`{"address":"`+host+`","port":4560,"subscription_id":7}`))
	if err != nil || r.StatusCode/100 != 2 {
		t.Fatal(r, err)
	}
	r.Body.Close()
}

func TestForgetRemovesRegistrationAndSubscriptions(t *testing.T) {
	t.Parallel()
	n, app, host := startWithRequestingXApp(t)
	subscribeAt(t, n, host)
	n.Must("routes", "lookup", "--mtype", "RIC_INDICATION", "--subid", "7")
	for name, want := range map[string]string{app.ID(): "is connected", "other:4560": "no RMR application"} {
		if o := n.Floe("routes", "forget", name); o.Exit != 1 || !strings.Contains(o.Stderr, want) {
			t.Errorf("%v, want a refusal with %q", o, want)
		}
	}

	name := app.ID()
	app.Close()
	waitAppList(t, n, "unreachable")
	if got := n.Must("routes", "forget", name, "--diff"); got != "- "+name+"\n- subscription 7 of "+name+"\n" {
		t.Errorf("forget --diff printed %q", got)
	}
	if got := n.Must("routes", "forget", name); !strings.Contains(got, "registration") || !strings.Contains(got, "subscription 7") {
		t.Errorf("forget printed:\n%s", got)
	}
	if table, apps := routeTable(n), n.Must("routes", "apps"); strings.Contains(table, "|7|") || strings.Contains(apps, ":4591") {
		t.Errorf("after forget:\n%s%s", table, apps)
	}
}

func TestStatusNamesAnUnreachableSubscriberUntilItIsForgotten(t *testing.T) {
	t.Parallel()
	n, host := floetest.StartNode(t, "n1", "--nbi", ":3800"), floetest.NewIP(t)
	subscribeAt(t, n, host)
	waitProblem(n, host+":4560 (connection refused)")
	n.Must("routes", "lookup", "--mtype", "RIC_INDICATION", "--subid", "7")
	n.Must("routes", "forget", host+":4560")
	n.WaitStatus("without problems", func(s api.Status) bool { return len(s.Problems) == 0 })
}
