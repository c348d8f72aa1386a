package nbi_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"floe/routing"
	"floe/transport/nbi"
)

const (
	// settleTime covers a regular poll and the one that confirms it.
	settleTime = 90 * time.Second
	expireTime = time.Hour
)

// platform is a RIC around floe, with default intervals. Its managers behave like the real ones:
//   - e2mgr and submgr call before they store, store nothing if a call that adds fails, and ignore a failed deletion
//   - both list nothing after the database has restarted, and make no call; submgr then counts from 1 again
//   - submgr goes on listing the subscriptions of an xApp that has left
//   - appmgr stores before it calls, omits the xApp's name in the call, and forgets its xApps when it restarts
//
// Every application has a host of its own, and port 1. An xApp supports the policy with its first letter's code.
type platform struct {
	t       *testing.T
	g       *group
	sources *nbi.Sources
	handler http.Handler // nil while floe is down or gets no calls
	stop    func()

	mu    sync.Mutex
	down  map[string]bool // managers and applications
	xapps map[string]bool
	e2ts  map[string]bool
	rans  map[string]string
	subs  map[int][]string
}

func newPlatform(t *testing.T, g *group) *platform {
	p := &platform{t: t, g: g, stop: func() {}, down: map[string]bool{}, xapps: map[string]bool{}}
	c := setConfig(t)
	c.Config.Routes = nil // one of them is invalid, which would be a problem
	g.facts(t, c)
	p.restartDatabase()
	p.restartFloe()
	t.Cleanup(p.stopFloe)
	time.Sleep(time.Second / 2) // so that no step coincides with a poll
	return p
}

func (p *platform) edit(change func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change()
}

func (p *platform) setDown(host string, down bool) { p.edit(func() { p.down[host] = down }) }
func (p *platform) restartAppmgr()                 { p.edit(func() { clear(p.xapps) }) }

func (p *platform) restartDatabase() {
	p.edit(func() { p.e2ts, p.rans, p.subs = map[string]bool{}, map[string]string{}, map[int][]string{} })
}

func (p *platform) stopFloe() {
	p.stop()
	p.handler = nil
}

// restartFloe keeps only the replicated state, as an election does.
func (p *platform) restartFloe() {
	p.stopFloe()
	reachable := func(_ context.Context, endpoint string) (up bool) {
		p.edit(func() { up = !p.down[strings.TrimSuffix(endpoint, ":1")] })
		return up
	}
	p.sources = nbi.NewSources(nbi.SourcesConfig{
		Cluster: p.g, Reachable: reachable, Expire: expireTime, Client: &http.Client{Transport: p},
		URLs: nbi.URLs{XApps: "http://appmgr", E2Ts: "http://e2mgr", Subscriptions: "http://submgr"},
	})
	p.handler = nbi.New(nbi.Config{Cluster: p.g, XApps: p.sources, Reachable: reachable, Hosts: []string{"*"}}).Handler()
	ctx, cancel := context.WithCancel(p.t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = p.sources.Run(ctx) })
	p.stop = func() { cancel(); running.Wait() }
	time.Sleep(time.Millisecond) // its first polls
}

type object = map[string]any

func instances(host string) []object {
	return []object{{"name": host, "ip": host, "port": 1, "policies": []int{int(host[0])}}}
}

// RoundTrip serves the managers' lists.
func (p *platform) RoundTrip(r *http.Request) (*http.Response, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	list := []object{}
	switch host := r.URL.Host; {
	case p.down[host]:
		return nil, errors.New("connection refused")
	case host == "appmgr":
		for x := range p.xapps {
			list = append(list, object{"name": x, "instances": instances(x)})
		}
	case host == "e2mgr":
		for e := range p.e2ts {
			rans := slices.DeleteFunc(slices.Collect(maps.Keys(p.rans)), func(ran string) bool { return p.rans[ran] != e })
			list = append(list, object{"e2tAddress": e + ":1", "ranNames": rans})
		}
	default:
		for id, hosts := range p.subs {
			list = append(list, object{"SubscriptionId": id, "ClientEndpoint": strings.Fields(strings.Join(hosts, ":1 ") + ":1")})
		}
	}
	w := httptest.NewRecorder()
	err := json.NewEncoder(w).Encode(list)
	return w.Result(), err
}

func (p *platform) call(method, path string, body any) {
	if p.handler == nil {
		return
	}
	text, _ := json.Marshal(body)
	r, w := httptest.NewRequest(method, "/ric/v1/handles/"+path, strings.NewReader(string(text))), httptest.NewRecorder()
	r.Header.Set("Content-Type", "application/json")
	if p.handler.ServeHTTP(w, r); w.Code/100 != 2 {
		p.t.Fatalf("%s %s %s: %d %s", method, path, text, w.Code, w.Body)
	}
}

func (p *platform) hook(event, x string) {
	p.call("POST", "xapp-handle/", object{"eventType": event, "xApps": []object{{"instances": instances(x)}}})
}

func (p *platform) register(x string) {
	p.edit(func() { p.xapps[x] = true })
	p.hook("deployed", x)
}

func (p *platform) deregister(x string) {
	p.edit(func() { delete(p.xapps, x) })
	p.hook("undeployed", x)
}

func (p *platform) connectRAN(ran, e string) {
	if !p.e2ts[e] {
		p.call("POST", "e2t", object{"E2TAddress": e + ":1"})
	}
	p.call("POST", "associate-ran-to-e2t", []object{{"E2TAddress": e + ":1", "ranNamelist": []string{ran}}})
	p.edit(func() { p.e2ts[e], p.rans[ran] = true, e })
}

func (p *platform) disconnectRAN(ran string) {
	p.call("POST", "dissociate-ran", []object{{"E2TAddress": p.rans[ran] + ":1", "ranNamelist": []string{ran}}})
	p.edit(func() { delete(p.rans, ran) })
}

// reconnectRAN is a new connection whose call overtakes the call for the loss of the old one.
func (p *platform) reconnectRAN(ran, e string) {
	p.connectRAN(ran, e)
	p.disconnectRAN(ran)
	p.edit(func() { p.rans[ran] = e })
}

func (p *platform) deleteE2T(e string) {
	p.call("DELETE", "e2t", object{"E2TAddress": e + ":1"})
	p.edit(func() {
		delete(p.e2ts, e)
		maps.DeleteFunc(p.rans, func(_, owner string) bool { return owner == e })
	})
}

// subscribe creates a subscription, or merges the xApp into an existing one.
func (p *platform) subscribe(id int, x string) {
	hosts := append(slices.Clone(p.subs[id]), x)
	if len(hosts) == 1 {
		p.call("POST", "xapp-subscription-handle", object{"address": x, "port": 1, "subscription_id": id})
	} else {
		var list []object
		for _, host := range hosts {
			list = append(list, object{"address": host, "port": 1})
		}
		p.call("PUT", fmt.Sprint("xapp-subscription-handle/", id), list)
	}
	p.edit(func() { p.subs[id] = hosts })
}

func (p *platform) unsubscribe(id int) {
	for _, x := range p.subs[id] {
		p.call("DELETE", "xapp-subscription-handle", object{"address": x, "port": 1, "subscription_id": id})
	}
	p.edit(func() { delete(p.subs, id) })
}

// routed lists what has routes in the table, sorted: "E2T>e", "xApp>a", "1>a" for a subscription, and "g>e" for a RAN.
func (p *platform) routed() []string {
	var all []string
	state := p.g.View().Routes.State()
	label := func(key routing.Key) string {
		return map[int32]string{1101: "E2T", 20010: "xApp", 12050: fmt.Sprint(key.SubID)}[key.MType]
	}
	for e := range state.Table.All() {
		for _, endpoint := range slices.Concat(e.Groups...) {
			if label(e.Key) != "" {
				all = append(all, label(e.Key)+">"+strings.TrimSuffix(endpoint, ":1"))
			}
		}
	}
	for ran, owner := range state.MEIDs.All() {
		all = append(all, ran+">"+strings.TrimSuffix(owner, ":1"))
	}
	slices.Sort(all)
	return all
}

// after lets time pass, and then checks the routes.
func (p *platform) after(d time.Duration, want string) {
	p.t.Helper()
	time.Sleep(d)
	if got := strings.Join(p.routed(), " "); got != want {
		p.t.Fatalf("routes after %v: %q, want %q", d, got, want)
	}
}

// wantProblems checks that there is one problem for each text, which contains it.
func (p *platform) wantProblems(texts ...string) {
	p.t.Helper()
	got := append(nbi.Problems(p.g.View().Routes.Facts), p.sources.Problems()...)
	if !slices.EqualFunc(got, texts, strings.Contains) {
		p.t.Errorf("problems %q, want %q", got, texts)
	}
}

// wantWarnings is like wantProblems, for the warnings of the polls.
func (p *platform) wantWarnings(texts ...string) {
	p.t.Helper()
	if got := p.sources.Findings().Warnings(); !slices.EqualFunc(got, texts, strings.Contains) {
		p.t.Errorf("warnings %q, want %q", got, texts)
	}
}
