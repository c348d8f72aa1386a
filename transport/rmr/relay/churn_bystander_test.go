package relay_test

import (
	"fmt"
	"slices"
	"time"

	"floe/scripts/rmrapp"
	"floe/transport/rmr/proto"
)

// These steps run a bystander: a program with routes of its own, which no cluster may replace.

// spareAddresses keep the steps possible once the clusters remember every address of the pool.
var spareAddresses = []string{"10.0.0.7", "10.0.0.8"}

// unknownAddress returns a free address that no cluster remembers, or "". The record of a vanished host would still be dialed.
func (w *churn) unknownAddress() string {
	free := slices.DeleteFunc(slices.Concat(addressPool, spareAddresses), func(ip string) bool {
		isTaken := w.anyRunning(func(p *process) bool { return p.host.ip == ip })
		return isTaken || w.rics[0].remembers(ip) || w.rics[1].remembers(ip)
	})
	if len(free) == 0 {
		return ""
	}
	return draw(w, free)
}

// ownRoutes returns the table of a bystander that sends to the sinks of c. No route of c's leads to two of them.
func ownRoutes(c *ric) string {
	return fmt.Sprintf("newrt|start\nrte|%d|%s;%s\nnewrt|end\n", typeByName, c.sink(1), c.sink(2))
}

// startUnregistered runs an xApp that appmgr does not know, and that requests a table although it has a seed file.
func (w *churn) startUnregistered(*ric) {
	c := w.rics[1]
	ip := w.unknownAddress()
	if ip == "" {
		return
	}

	const service = "service-ricxapp-qp-rmr.ricxapp"
	name := draw(w, []string{service, "qp-5d8f7-x2x4z"}) // the name of a pod does not resolve
	w.note("%s starts at %s, unregistered", name, ip)
	cfg := rmrapp.Config{Name: name, RouteManager: draw(w, c.nodes).host.ip + ":4561", Seed: ownRoutes(c)}
	w.checkBystander(c, w.startBystander(service, ip, cfg))
}

// replaceEnded ends an application, and gives its address to a program with a seed file or with another route manager.
func (w *churn) replaceEnded(c *ric) {
	ip := w.unknownAddress()
	if ip == "" {
		return
	}

	w.note("%s-job starts at %s", c.name, ip)
	ended := w.start(c, c.name+"-job", ip, draw(w, c.nodes).host.ip+":4561")
	time.Sleep(5 * time.Second) // a node that has just restarted is no longer out
	w.stop(ended)
	time.Sleep(2 * time.Second)
	if w.random.IntN(3) == 0 {
		w.restartNode(c)
	}

	if w.random.IntN(2) == 0 {
		w.note("a program with a seed file starts at %s", ip)
		w.checkBystander(c, w.startBystander("other", ip, rmrapp.Config{Name: "other", Seed: ownRoutes(c)}))
		return
	}
	w.note("a program of another route manager starts at %s", ip)
	p := w.startBystander("other", ip, rmrapp.Config{Name: "other"})
	w.pushTable(p, ownRoutes(c))
	w.checkBystander(c, p)
}

func (w *churn) startBystander(hostName, ip string, cfg rmrapp.Config) *process {
	host := w.lan.attach(hostName, ip)
	cfg.Address, cfg.Network = ip, host
	return &process{App: w.run(cfg), host: host, firstIP: ip}
}

// pushTable sends a table as another route manager does.
func (w *churn) pushTable(p *process, table string) {
	frame, err := proto.Append(nil, &proto.Message{Type: proto.TypeTable, SubID: proto.NoSubID, Payload: []byte(table)})
	if err != nil {
		w.t.Fatal(err)
	}
	nc, err := p.host.DialContext(w.t.Context(), "tcp", p.host.ip+":4561")
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(func() { _ = nc.Close() })
	if _, err := nc.Write(frame); err != nil {
		w.t.Fatal(err)
	}
}

// checkBystander waits longer than a round of dials, checks that the program still has its own routes, and stops it.
func (w *churn) checkBystander(c *ric, p *process) {
	time.Sleep(13 * time.Second)
	got := w.send(p, typeByName, "")
	if got != c.sink(1)+" "+c.sink(2) && got != c.sink(2)+" "+c.sink(1) {
		w.t.Errorf("%s has lost its own routes: its message arrived at %q", p.ID(), got)
	}
	w.stop(p)
}
