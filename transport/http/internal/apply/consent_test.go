package apply_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/fsm"
	"floe/scripts/floetest/apitest"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
)

func allowingLoss(req api.ApplyFiles) api.ApplyFiles {
	req.AllowLoss = true
	return req
}

// listedClients lists one client on each page. Like a full page, that has room for only some of its subscriptions.
type listedClients struct {
	floehttp.Clients
	all     []api.Client
	missing []api.MissingNode
	err     error
}

func (l listedClients) List(_ context.Context, q floehttp.ClientQuery) (api.Clients, error) {
	page := api.Clients{Missing: l.missing}
	i, _ := strconv.Atoi(q.After)
	room := 1
	if q.ID != "" {
		i = slices.IndexFunc(l.all, func(c api.Client) bool { return c.ID == q.ID })
		room = 3
	} else if i+1 < len(l.all) {
		page.Next = strconv.Itoa(i + 1)
	}

	if i < len(l.all) {
		c := l.all[i]
		c.SubscriptionCount = len(c.Subscriptions)
		c.Subscriptions = c.Subscriptions[:min(room, len(c.Subscriptions))]
		page.Clients = []api.Client{c}
	}
	return page, l.err
}

func subscriber(id, protocol string, subscriptions ...string) api.Client {
	return api.Client{ID: id, Protocol: protocol, Kind: "connection", Address: "10.0.0.1:1", Subscriptions: subscriptions}
}

func TestPruneKeepsTheTopicsThatMayHaveASubscriberByName(t *testing.T) {
	all := []string{"a b", "x", "y"}
	listing := func(clients ...api.Client) listedClients { return listedClients{all: clients} }
	for _, c := range []struct {
		name    string
		clients listedClients
		kept    []string
		reason  string
	}{
		{name: "no client"},
		{name: "patterns", clients: listing(subscriber("1", "nats", ">", "*"), subscriber("2", "http", ">"))},
		{name: "a later page", clients: listing(subscriber("1", "nats", ">"), subscriber("2", "nats", "y")), kept: []string{"y"},
			reason: "it has subscribers"},
		{name: "a list that is cut short", clients: listing(subscriber("1", "nats", "other", "x")), kept: []string{"x"}},
		{name: "an escaped subject", clients: listing(subscriber("1", "nats", "a%20b")), kept: []string{"a b"}},
		{name: "a stream's topic name", clients: listing(subscriber("1", "http", "a b")), kept: []string{"a b"}},
		{name: "too many subscriptions", clients: listing(subscriber("1", "nats", "1", "2", "3", "x")), kept: all, reason: "too many"},
		{name: "a silent node", clients: listedClients{missing: []api.MissingNode{{Node: "n2", Reason: "down"}}}, kept: all, reason: "node n2"},
		{name: "an error", clients: listedClients{err: errors.New("broken")}, kept: all, reason: "broken"},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newFixture(t, func(config *floehttp.Config) { config.Clients = c.clients })
			w.ApplyFiles(t, apitest.Files("g", "create named 'a b' x y; link named x; link y named"))

			got := w.ApplyFiles(t, apitest.Pruning(apitest.Files("g", "create named")))
			if diff := cmp.Diff(c.kept, got.Kept); diff != "" || got.Losses != nil {
				t.Errorf("losses %+v, kept (-want +got):\n%s", got.Losses, diff)
			}
			if len(got.Warnings) != len(c.kept) || !strings.Contains(fmt.Sprint(got.Warnings), c.reason) {
				t.Errorf("warnings %q, want one for each kept topic, with %q", got.Warnings, c.reason)
			}
			graph := w.group.View().Graph
			if links, _ := graph.Totals(); graph.Len() != 1+len(c.kept) || links != 0 {
				t.Errorf("%d topics and %d links remain", graph.Len(), links)
			}
		})
	}
}

func TestPruneCountsTheKeptTopicsThatItDoesNotName(t *testing.T) {
	w := newFixture(t)
	w.ApplyFiles(t, apitest.Files("g", numbered("create t%d", 200)))
	for i := range 200 {
		w.group.Must(apitest.SubscribeOp(fmt.Sprint("t", i), "s", ""))
	}

	got := w.ApplyFiles(t, apitest.Pruning(apitest.Files("g", "create named")))
	if len(got.Kept) != 200 || len(got.Warnings) != 26 || !strings.Contains(got.Warnings[25], "175 more topics") {
		t.Errorf("%d topics are kept, with the warnings %q", len(got.Kept), got.Warnings)
	}
}

func TestPruneKeepsATopicWhoseSubscriberArrivesAfterThePlan(t *testing.T) {
	w := newFixture(t)
	w.ApplyFiles(t, apitest.Files("g", "create named late unused"))
	w.group.Interleave(apitest.SubscribeOp("late", "s", ""))

	got := w.ApplyFiles(t, apitest.Pruning(apitest.Files("g", "create named")))
	if apitest.Steps(got) != "destroy unused  0 0" || w.group.View().Graph.Topic("late") == nil {
		t.Errorf("got %+v", got)
	}
}

func TestPruneSucceedsWhileClientsKeepChangingTheGraph(t *testing.T) {
	w := newFixture(t)
	w.ApplyFiles(t, apitest.Files("g", "create named unused"))
	var subscribeFirst func(fsm.Op) error
	subscribeFirst = func(fsm.Op) error {
		w.group.Intercept(nil)
		w.group.Must(apitest.SubscribeOp("named", fmt.Sprint(w.group.View().Index), ""))
		w.group.Intercept(subscribeFirst)
		return nil
	}
	w.group.Intercept(subscribeFirst)

	if got := w.ApplyFiles(t, apitest.Pruning(apitest.Files("g", "create named"))); apitest.Steps(got) != "destroy unused  0 0" {
		t.Errorf("got %+v", got)
	}
}

func TestPlanOfADestroyNamesSomeSubscribersAndCountsAll(t *testing.T) {
	clients := listedClients{all: []api.Client{subscriber("recorder", "nats", ">")}, missing: []api.MissingNode{{Node: "n2"}}}
	for i := range 25 {
		clients.all = append(clients.all, subscriber(fmt.Sprint(i), "nats", "A"))
	}
	w := newFixture(t, func(c *floehttp.Config) { c.Clients = clients })
	w.ApplyFiles(t, apitest.Files("g", "create A"))

	got := apitest.MustCall[api.Plan](t, w.Client, "DELETE", "/v1/topics/plan?name=A", nil)
	if len(got.Losses) != 1 || len(got.Warnings) != 1 {
		t.Fatalf("got %+v", got)
	}
	if l := got.Losses[0]; l.Connected != 25 || len(l.Clients) != 20 || l.Clients[0] != "0 at 10.0.0.1:1" {
		t.Errorf("got %+v", l)
	}
}

func TestOnlyFilesThatStandForTheWholeConfigurationNeedConsentForGrants(t *testing.T) {
	const wider, narrower = "access grant 10.0.0.1 --subscribe A --subscribe B", "access grant 10.0.0.1"
	for _, c := range []struct {
		name    string
		req     api.ApplyFiles
		refusal string
	}{
		{name: "an order that widens", req: apitest.Files("a", wider)},
		{name: "an order that narrows", req: apitest.Files("a", narrower)},
		{name: "a prune that widens", req: apitest.Pruning(apitest.Files("a", wider)), refusal: "--allow-widening"},
		{name: "a prune that narrows", req: apitest.Pruning(apitest.Files("a", narrower)), refusal: "--allow-loss"},
		{name: "an export that widens", req: apitest.Files("a", wider+"; keep tokens"), refusal: "--allow-widening"},
		{name: "an export that narrows", req: apitest.Files("a", narrower+"; keep tokens"), refusal: "--allow-loss"},
	} {
		t.Run(c.name, func(t *testing.T) {
			clients := listedClients{all: []api.Client{subscriber("1", "nats", "A")}}
			w := newFixture(t, func(config *floehttp.Config) { config.Clients = clients })
			w.ApplyFiles(t, apitest.Files("a", "access grant 10.0.0.1 --subscribe A"))

			if got := w.ApplyFiles(t, apitest.Checking(c.req)).Refusal; !strings.Contains(got, c.refusal) || c.refusal == "" && got != "" {
				t.Errorf("the refusal is %q, want %q", got, c.refusal)
			}
			if status, body, _ := w.Do(t, "POST", "/v1/apply/files", c.req); (status == 200) != (c.refusal == "") {
				t.Errorf("got %d %s", status, body)
			}
		})
	}
}

func TestChangeOfACostAnAddressOrAPrefetchComesWithItsUndoFile(t *testing.T) {
	for _, script := range []string{"link A B 2", "link A Old/X --at @two", "group add A workers --prefetch 3"} {
		w := newFixture(t)
		w.ApplyFiles(t, apitest.Files("g", "create A B; link A B 1; link A Old/X --at @one; policy set A --durable; group add A workers"))
		before := w.export(t)

		undo := w.applyWith(t, apitest.Files("g", script), "Floe-Undo", "ask").Undo
		if undo == "" {
			t.Fatalf("%s: no undo file", script)
		}
		w.ApplyFiles(t, apitest.Files("u", undo))
		w.wantExport(t, before)
	}
}

func TestScriptWarnsOfAPolicyWithAFalseWildcard(t *testing.T) {
	got := newFixture(t).ApplyFiles(t, apitest.Files("p", "policy set 'robot/*' --max-age 1s; policy set 'robot.*' --max-age 1s")).Warnings
	if len(got) != 1 || !strings.Contains(got[0], "robot/*: * and > are wildcards only") {
		t.Errorf("warnings: %q", got)
	}
}
