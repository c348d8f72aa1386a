package doctest_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"

	"floe/scripts/floetest"
)

// startRtmgr starts the stand-in for rtmgr, which needs a whole RIC: a separate floe node with the same REST API.
const startRtmgr = "floe start --id rtmgr --bind 10.0.0.7 --data rtmgr --nbi :3800 --nbi-config rtmgr-config.yaml"

// ric is a RIC whose route manager is being replaced.
type ric struct {
	*drill
	// submgr calls the route manager at a virtual address. As behind a DNAT rule, open connections keep their target.
	submgr *http.Client
	// target holds the HOST:PORT to which that address leads.
	target atomic.Value
}

// startRIC starts rtmgr and RMR traffic, and then floe in standby.
func startRIC(d *drill) *ric {
	r := &ric{drill: d}
	dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, r.target.Load().(string))
	}
	r.submgr = &http.Client{Timeout: floetest.Patience, Transport: &http.Transport{DialContext: dial}}
	d.t.Cleanup(r.submgr.CloseIdleConnections)
	r.target.Store(d.localize("10.0.0.7:3800"))
	d.runLines(rtmgrConfig + startRtmgr)
	d.startRMR("", r.subscribe)
	d.open("migrate-from-rtmgr.md#start-floe-in-standby").follow()
	d.check("start in standby", unnoticed)
	return r
}

// subscribe makes an xApp the owner of the flow's subscription, as submgr does.
func (r *ric) subscribe(endpoint string) {
	host, port, _ := strings.Cut(endpoint, ":")
	body := fmt.Sprintf(`{"address": %q, "port": %s, "subscription_id": %d}`, host, port, rmrSubID)
	url := r.localize("http://10.0.0.100:3800/ric/v1/handles/xapp-subscription-handle")
	response, err := r.submgr.Post(url, "application/json", strings.NewReader(body))
	r.must(err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusCreated {
		r.t.Fatalf("subscribe: %s %s, %v", response.Status, text, err)
	}
}

func (r *ric) switchOver() {
	compare := r.open("migrate-from-rtmgr.md#import-and-compare").with("//rtmgr:", "//10.0.0.7:")
	compare.follow()
	r.check("import", unnoticed) // changes the route at rtmgr, so the next import is needed
	compare.follow()
	r.runLines("stop rtmgr")
	s := r.open("migrate-from-rtmgr.md#switch-over")
	s.follow()
	r.retry(s.command("routes apps") + " | grep -w " + rmrSenderHost + " | grep " + s.quote("current"))
	r.target.Store(r.localize("10.0.0.1:3800"))
	r.check("switch over", unnoticed)
	r.check("serve the RIC", unnoticed) // returns to the stand-in's last route; rtmgr would fetch it from submgr
}

func (r *ric) goBack() {
	r.run(r.open("migrate-from-rtmgr.md#switch-over").quote("floe routes standby on"))
	r.runLines(startRtmgr)
	r.target.Store(r.localize("10.0.0.7:3800"))
	r.check("go back", unnoticed)
}

func drillReplaceRtmgr(d *drill) {
	r := startRIC(d)
	r.switchOver()
	r.submgr.CloseIdleConnections()
	r.goBack()
	r.switchOver()
}

func drillBackToRtmgrWithOpenConnection(d *drill) {
	r := startRIC(d)
	r.switchOver()
	r.goBack()
	r.switchOver()
}
