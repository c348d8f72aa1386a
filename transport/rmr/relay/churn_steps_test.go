package relay_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"floe/fsm"
	"floe/routing"
	"floe/scripts/rmrapp"
)

// keepAliveTime is how long the connections to a silent host stay open.
const keepAliveTime = 9 * time.Second

func draw[E any](w *churn, from []E) E { return from[w.random.IntN(len(from))] }

// step makes one random change, unless its conditions are not met.
func (w *churn) step() {
	c := draw(w, []*ric{w.rics[0], w.rics[0], w.rics[1]})
	if len(w.running) < 2 || w.random.IntN(5) < 3 {
		draw(w, []func(*ric){
			w.startRequesting, w.startRequesting, w.startRequesting, w.startReplicaInFailover, w.startPassive,
			w.changeRoutes, w.restartNode, w.startUnregistered, w.replaceEnded,
		})(c)
		return
	}
	draw(w, []func(*process){w.stop, w.stop, w.vanish, w.vanish, w.cutOrHeal, w.cutOrHeal, w.renumber})(draw(w, w.running))
}

func (w *churn) anyRunning(matches func(*process) bool) bool {
	return slices.ContainsFunc(w.running, matches)
}

// freeAddress returns an address of the pool that no host has, or "".
func (w *churn) freeAddress() string {
	free := slices.DeleteFunc(slices.Clone(addressPool), func(ip string) bool {
		return w.anyRunning(func(p *process) bool { return p.host.ip == ip })
	})
	if len(free) == 0 {
		return ""
	}
	return draw(w, free)
}

func (w *churn) startRequesting(c *ric) {
	w.request(c, c.name+"-"+draw(w, requestingNames), draw(w, c.nodes))
}

// startReplicaInFailover kills the node that serves an application, and starts a namesake before another node has taken over.
func (w *churn) startReplicaInFailover(c *ric) {
	i := slices.IndexFunc(w.running, func(p *process) bool { return p.ric == c && p.record() == p.ID() })
	if i < 0 {
		return
	}
	sibling := w.running[i]
	serving, other := c.nodes[0], c.nodes[1]
	if record, _ := c.View().App(sibling.ID()); record.Node == other.id {
		serving, other = other, serving
	}

	w.note("%s is killed", serving.host.name)
	serving.kill()
	w.request(c, sibling.host.name, other)
	time.Sleep(draw(w, []time.Duration{0, 5 * time.Second}))
	serving.start()
}

// request starts an application that requests its table from a node.
func (w *churn) request(c *ric, name string, node *ricNode) {
	ip := w.freeAddress()
	// An earlier process of the name keeps a record only if floe can reach it, and that record has only its first address.
	if ip == "" || w.anyRunning(func(p *process) bool { return p.host.name == name && (p.host.cut || p.renumbered()) }) {
		return
	}

	w.note("%s starts at %s, and requests from %s", name, ip, node.id)
	w.start(c, name, ip, node.host.ip+":4561")
}

func (w *churn) startPassive(c *ric) {
	name := c.name + "-" + draw(w, passiveNames)
	ip := w.freeAddress()
	// The record of a renumbered application still claims its first address.
	if ip == "" || w.anyRunning(func(p *process) bool { return p.host.name == name || p.firstIP == ip }) {
		return
	}
	// An application without a table cannot show which of two clusters it belongs to.
	if w.rics[0].remembers(ip) && w.rics[1].remembers(ip) {
		return
	}

	listener := draw(w, []string{name, ip}) + ":4561"
	w.note("%s starts at %s, as the listener %s", name, ip, listener)
	c.apply(fsm.ChangeListeners{Add: []string{listener}})
	w.start(c, name, ip, "").listener = listener
}

func (c *ric) remembers(ip string) bool {
	return slices.ContainsFunc(c.View().Apps, func(a fsm.App) bool { return slices.Contains(a.Control, ip+":4561") })
}

func (w *churn) start(c *ric, name, ip, routeManager string) *process {
	host := w.lan.attach(name, ip)
	app := w.run(rmrapp.Config{Name: name, Address: ip, Network: host, RouteManager: routeManager})
	p := &process{App: app, ric: c, host: host, firstIP: ip}
	w.running = append(w.running, p)

	for i := 0; i < 30 && !app.Ready(); i++ {
		time.Sleep(time.Second)
	}
	return p
}

func (w *churn) stop(p *process) {
	w.note("%s stops", p)
	w.remove(p)
	w.lan.update(func() { w.lan.refusing[p.host.ip] = true })
	p.Close()
}

func (w *churn) vanish(p *process) {
	w.note("%s vanishes", p)
	w.remove(p)
	p.Pause(true)
	time.AfterFunc(keepAliveTime, p.Close)
}

func (w *churn) remove(p *process) {
	w.lan.detach(p.host)
	w.running = slices.DeleteFunc(w.running, func(other *process) bool { return other == p })
	if p.listener != "" {
		p.ric.apply(fsm.ChangeListeners{Remove: []string{p.listener}})
	}
}

func (w *churn) cutOrHeal(p *process) {
	w.lan.update(func() { p.host.cut = !p.host.cut })
	w.note("%s is cut off: %v", p, p.host.cut)
	p.DropConnections()
}

// renumber gives a running application another address, if floe can find it there by its name.
func (w *churn) renumber(p *process) {
	ip := w.freeAddress()
	records := p.ric.View().Replicas(p.ID())
	if ip == "" || len(records) != 1 || records[0].Name != p.ID() {
		return
	}

	w.note("%s moves to %s", p, ip)
	w.lan.update(func() { p.host.ip = ip })
	p.DropConnections()
}

func (w *churn) restartNode(c *ric) {
	n := draw(w, c.nodes)
	w.note("%s restarts", n.host.name)
	n.stop()
	time.Sleep(draw(w, []time.Duration{0, 3 * time.Second}))
	n.start()
}

// changeRoutes draws new entries for the senders, and new owners for the MEIDs.
func (w *churn) changeRoutes(c *ric) {
	w.note("the routes of %s change", c.name)
	redraw := func(sinks map[string]string, key string) {
		sinks[key] = c.sink(1 + w.random.IntN(sinksPerRIC-1))
		if w.random.IntN(4) == 0 {
			delete(sinks, key)
		}
	}
	for _, name := range slices.Concat(requestingNames, passiveNames) {
		redraw(c.byName, c.name+"-"+name)
	}
	for _, ip := range addressPool {
		redraw(c.byAddress, ip)
	}
	for _, meid := range churnMEIDs {
		redraw(c.owners, meid)
	}

	parsed := routing.Parse(c.routeFile(), routing.Options{})
	if err := parsed.Err(); err != nil {
		w.t.Fatal(err)
	}
	c.apply(fsm.ChangeRoutes{Blocks: fsm.RouteBlocks(parsed.Update)})
}

func (c *ric) routeFile() string {
	var b strings.Builder
	entries := func(mtype int32, sinks map[string]string) {
		fmt.Fprintf(&b, "mse|%d|-1|%s\n", mtype, c.sink(0))
		for _, sender := range slices.Sorted(maps.Keys(sinks)) {
			fmt.Fprintf(&b, "mse|%d,%s:4560|-1|%s\n", mtype, sender, sinks[sender])
		}
	}
	b.WriteString("newrt|start\n")
	for _, path := range []int32{0, throughRelay} {
		entries(typeByName+path, c.byName)
		entries(typeByAddress+path, c.byAddress)
		fmt.Fprintf(&b, "mse|%d|-1|%%meid\n", typeByMEID+path)
	}

	b.WriteString("newrt|end\nmeid_map|start\n")
	for _, meid := range churnMEIDs {
		if owner := c.owners[meid]; owner != "" {
			fmt.Fprintf(&b, "mme_ar|%s|%s\n", owner, meid)
		} else {
			fmt.Fprintf(&b, "mme_del|%s\n", meid)
		}
	}
	fmt.Fprintf(&b, "meid_map|end|%d\n", len(churnMEIDs))
	return b.String()
}
