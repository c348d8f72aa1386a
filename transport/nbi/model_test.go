package nbi_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/needs"
)

// model predicts the routes from the calls that floe received, and from what is listed and running. It names items as
// platform.routed does.
type model struct {
	*platform
	called  map[string]bool // added by a call, and not removed by one
	left    map[string]bool // xApps that were undeployed or forgotten, and have not registered or subscribed since
	shaky   map[string]bool // applications that were down at some time since the last settle
	crossed map[string]bool // RANs that a call removed although e2mgr stored them, and that are not restored yet
	steps   []string
}

func (m *model) remove(prefix, suffix string) {
	maps.DeleteFunc(m.called, func(item string, _ bool) bool {
		return strings.HasPrefix(item, prefix) && strings.HasSuffix(item, suffix)
	})
}

func (m *model) step(r *rand.Rand) {
	pick := func(names ...string) string { return names[r.IntN(len(names))] }
	x, e, ran, id := pick("a", "b", "c"), pick("e", "f"), pick("g", "h"), 1+r.IntN(2)
	host := pick(x, x, e, e, "appmgr", "e2mgr", "submgr")
	action := pick("register", "register", "deregister", "forget", "subscribe", "subscribe", "unsubscribe", "connect", "connect",
		"cross", "disconnect", "delete",
		"toggle", "toggle", "toggle", "database", "appmgr", "floe", "stop floe", "wait", "wait", "settle")
	m.steps = append(m.steps, fmt.Sprint(action, []any{x, e, ran, id, host}))
	switch action {
	case "toggle":
		m.setDown(host, !m.down[host])
		m.shaky[host] = true
	case "database":
		m.restartDatabase()
	case "appmgr":
		m.restartAppmgr()
	case "floe":
		m.restartFloe()
	case "stop floe":
		m.stopFloe()
	case "wait":
		time.Sleep(time.Duration(r.IntN(70)) * time.Second)
	case "settle":
		m.settle()
	default:
		m.request(action, x, e, ran, id)
	}
}

// request makes a manager act, if it can. floe misses the deletions that happen while it is down.
func (m *model) request(action, x, e, ran string, id int) {
	up, sub := m.handler != nil, fmt.Sprint(id, ">")
	deleted := func(prefix, suffix string) {
		if up {
			m.remove(prefix, suffix)
		}
	}
	switch {
	case action == "register" && up:
		m.register(x)
		m.called["xApp>"+x], m.left[x] = true, false
	case action == "deregister" && m.xapps[x]:
		m.deregister(x)
		deleted("xApp>", x)
		m.left[x] = m.left[x] || up
	case action == "forget" && up && !m.shaky[x]:
		m.forget(x)
		m.left[x] = true
	case action == "subscribe" && up && !slices.Contains(m.subs[id], x):
		if len(m.subs[id]) == 0 {
			m.remove(sub, "")
		}
		m.subscribe(id, x)
		m.called[sub+x], m.left[x] = true, false
	case action == "unsubscribe" && len(m.subs[id]) > 0:
		m.unsubscribe(id)
		deleted(sub, "")
	case action == "connect" && up:
		m.connectRAN(ran, e)
		m.remove(ran+">", "")
		m.called["E2T>"+e], m.called[ran+">"+e] = true, true
	case action == "cross" && up:
		m.reconnectRAN(ran, e)
		m.remove(ran+">", "")
		m.called["E2T>"+e] = true
		m.crossed[ran+">"+e] = true
	case action == "disconnect" && m.rans[ran] != "":
		m.disconnectRAN(ran)
		deleted(ran+">", "")
	case action == "delete" && m.e2ts[e]:
		m.deleteE2T(e)
		deleted("", ">"+e)
	}
}

func (m *model) settle() {
	for _, manager := range []string{"appmgr", "e2mgr", "submgr"} {
		m.setDown(manager, false)
	}
	if m.handler == nil {
		m.restartFloe()
	}
	time.Sleep(2 * settleTime) // a difference must also last
	m.shaky = maps.Clone(m.down)
	m.check(true)
}

// expect reports whether the calls allow routes for an item, and whether its manager lists it.
func (m *model) expect(item string) (allowed, listed bool) {
	name, host, _ := strings.Cut(item, ">")
	switch id, err := strconv.Atoi(name); {
	case name == "xApp":
		return m.called[item], m.xapps[host]
	case name == "E2T":
		return m.called[item], m.e2ts[host]
	case err == nil:
		xappStays := m.xapps[host] || !m.called["xApp>"+host]
		return m.called[item] && !m.left[host], slices.Contains(m.subs[id], host) && xappStays
	}
	return m.called[item], m.rans[name] == host
}

// check compares the routes with the model. Only crossed calls may take time to settle, and an unlisted item
// whose application was down.
func (m *model) check(settled bool) {
	routed := m.routed()
	isUp := func(host string) bool { return !m.down[host] }
	for item := range m.crossed {
		ran, host, _ := strings.Cut(item, ">")
		due := settled || slices.Contains(routed, item)
		if m.rans[ran] != host {
			delete(m.crossed, item)
		} else if due && isUp(host) {
			delete(m.crossed, item)
			m.called[item] = true
		}
	}
	for _, item := range slices.AppendSeq(slices.Clone(routed), maps.Keys(m.called)) {
		_, host, _ := strings.Cut(item, ">")
		allowed, listed := m.expect(item)
		if allowed && !listed && m.shaky[host] && !settled {
			continue
		}
		if want := allowed && (isUp(host) || listed); slices.Contains(routed, item) != want {
			m.t.Fatalf("%s: routed is %v after\n%s", item, !want, strings.Join(m.steps, "\n"))
		}
	}
}

func runModel(t *testing.T, seeds uint64) {
	for seed := range seeds {
		memnet.Run(t, fmt.Sprint(seed), func(t *testing.T) {
			m := &model{newPlatform(t, newGroup(t)), map[string]bool{}, map[string]bool{}, map[string]bool{}, map[string]bool{}, nil}
			r := rand.New(rand.NewPCG(seed, 0))
			for range 80 {
				m.step(r)
				m.check(false)
			}
			m.settle()
		})
	}
}

func TestRoutesMatchTheModelAfterRestartsInAnyOrder(t *testing.T) { runModel(t, 30) }

func TestRoutesMatchTheModelForManySeeds(t *testing.T) {
	needs.Soak(t, "long")
	runModel(t, 1000)
}
