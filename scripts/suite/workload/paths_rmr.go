package workload

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"floe/scripts/rmrapp"
	"floe/scripts/suite/check"
	"floe/transport/rmr/proto"
)

const ricIndication = 12050

// startRIC starts the applications, reports them as the managers would, and waits until the E2 termination has its routes.
// The named xApp runs on its seed file, so that no open connection tells floe that it is alive.
func (p *Paths) startRIC(ctx context.Context) (err error) {
	receive := func(a *rmrapp.App, r *rmrapp.Received) { p.arrived(a.ID(), string(r.Payload)) }
	local, named := net.JoinHostPort(p.Host, "0"), net.JoinHostPort(p.NamedAddress, "0")
	configs := []rmrapp.Config{
		{Listen: local, Control: local, RouteManager: p.Nodes[0].RTG, Every: time.Second, Forgiving: true},
		{Listen: local, Control: local, RouteManager: p.Nodes[1].RTG, Every: time.Second, Forgiving: true, Handle: receive},
		{Listen: named, Control: named, Name: p.Name, Handle: receive},
	}
	p.apps, err = rmrapp.StartFleet(len(configs), func(i int) rmrapp.Config { return configs[i] })
	if err != nil {
		return err
	}
	p.e2t = p.apps[0]
	p.subscribers = map[int32][]*rmrapp.App{1: p.apps[1:], 2: p.apps[2:]}
	if err := p.report(ctx, http.MethodPost, "e2t", fmt.Sprintf(`{"E2TAddress":%q}`, p.e2t.ID())); err != nil {
		return err
	}
	for id, xapps := range p.subscribers {
		var endpoints []string
		for _, xapp := range xapps {
			host, port, _ := net.SplitHostPort(xapp.ID())
			endpoints = append(endpoints, fmt.Sprintf(`{"address":%q,"port":%s}`, host, port))
		}
		err := p.report(ctx, http.MethodPut, fmt.Sprint("xapp-subscription-handle/", id), "["+strings.Join(endpoints, ",")+"]")
		if err != nil {
			return err
		}
		routed := func(a *rmrapp.App) bool { return len(a.Lookup(ricIndication, id, "")) == len(xapps) }
		if err := p.e2t.Wait(ctx, "routing a subscription", routed); err != nil {
			return err
		}
	}
	return nil
}

// report repeats a call of rtmgr's REST API until it succeeds.
func (p *Paths) report(ctx context.Context, method, handle, body string) error {
	c := http.Client{Timeout: Patience, Transport: &http.Transport{DisableKeepAlives: true}}
	return Retry(ctx, func() error {
		r, err := http.NewRequestWithContext(ctx, method, "http://"+p.NBI+"/ric/v1/handles/"+handle, strings.NewReader(body))
		if err != nil {
			return err
		}
		r.Header.Set("Content-Type", "application/json")
		response, err := c.Do(r)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if response.StatusCode != http.StatusCreated {
			return fmt.Errorf("%s %s: %s", method, r.URL, response.Status)
		}
		return nil
	})
}

// indicate sends an indication of each subscription to those of its xApps that the E2 termination's table lists. It dials
// their addresses, because only the nodes have a resolver for the name.
func (p *Paths) indicate() {
	for id, xapps := range p.subscribers {
		number := p.numbers.Add(1)
		m := proto.Message{Type: ricIndication, SubID: id, Payload: strconv.AppendUint(nil, number, 10)}
		routed := slices.Concat(p.e2t.Lookup(ricIndication, id, "")...)
		for _, xapp := range xapps {
			r := check.PathRecord{Number: number, Receiver: xapp.ID()}
			r.Start = p.Records.Now()
			if !slices.Contains(routed, xapp.ID()) {
				r.Error = "the sender's table has no route to it"
			} else if err := p.e2t.SendTo(uncancelled, xapp.DataAddress(), m); err != nil {
				r.Error = err.Error()
			}
			r.End = p.Records.Now()
			p.Records.Write(r)
		}
	}
}
