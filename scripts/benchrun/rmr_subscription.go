package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"floe/scripts/rmrapp"
)

const (
	routeInARow     metric = "in a row, median ms"
	routeSpaced     metric = "150 ms apart, median ms"
	lostIndications metric = "first indications without a route"

	subscriptionsPerRun = 40
	ricIndication       = 12050
)

var subscriptionTable = &table{title: "From a subscription call to a working route",
	metrics: []metric{routeInARow, routeSpaced, lostIndications}}

// ricSubscriptions measures the time from submgr's call until it has returned and the E2 termination has the route. The
// cluster has three nodes, which take the calls in turn.
type ricSubscriptions struct{ apps int }

func (c ricSubscriptions) run(ctx context.Context, b *bench, _ system) (s sample, err error) {
	var nbi []string
	f, err := b.launchCluster(ctx, 3, readyz, func(node nodeConfig, peers []string) []string {
		address := node.rmr // the relay is not used, so its port is free
		nbi, node.rmr = append(nbi, address), "off"
		return node.floeCommand(b.floePath, append(bootstrapFlags(peers), "--log-level", "warn", "--nbi", address)...)
	})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.discard()) }()
	text, _ := routeText(appRoutes)
	if err := f.servers[0].load(ctx, text); err != nil {
		return nil, err
	}
	apps, err := rmrapp.StartFleet(c.apps, func(i int) rmrapp.Config {
		return rmrapp.Config{RouteManager: f.servers[i%len(f.servers)].rtg, Keep: 4}
	})
	if err != nil {
		return nil, err
	}
	defer apps.Close()
	if err := (routeChange{apps: c.apps}).awaitTables(ctx, f, apps); err != nil {
		return nil, err
	}
	s = sample{lostIndications: 0}
	err = withTimeout(ctx, requestLimit, func(ctx context.Context) error { return c.measure(ctx, nbi, apps[0], s) })
	return s, errors.Join(err, apps.Faults())
}

func (ricSubscriptions) measure(ctx context.Context, nbi []string, e2t *rmrapp.App, s sample) error {
	defer http.DefaultClient.CloseIdleConnections()
	if err := postHandle(ctx, nbi[0], "e2t", fmt.Sprintf(`{"E2TAddress":%q}`, e2t.ID())); err != nil {
		return err
	}
	var id int32
	hasRoute := func(a *rmrapp.App) bool { return a.Lookup(ricIndication, id, "") != nil }
	for _, series := range []struct {
		metric metric
		gap    time.Duration
	}{{routeSpaced, 150 * time.Millisecond}, {routeInARow, 0}} {
		var took []float64
		for i := range subscriptionsPerRun {
			if err := sleep(ctx, series.gap); err != nil {
				return err
			}
			id++
			start, body := time.Now(), fmt.Sprintf(`{"address":"127.0.0.1","port":9,"subscription_id":%d}`, id)
			if err := postHandle(ctx, nbi[i%len(nbi)], "xapp-subscription-handle", body); err != nil {
				return err
			}
			if !hasRoute(e2t) {
				s[lostIndications]++
			}
			if err := e2t.Wait(ctx, "routing the subscription", hasRoute); err != nil {
				return err
			}
			took = append(took, milliseconds(time.Since(start)))
		}
		s[series.metric] = median(took)
	}
	return nil
}

// postHandle makes a call of rtmgr's REST API.
func postHandle(ctx context.Context, address, handle, body string) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+address+"/ric/v1/handles/"+handle, strings.NewReader(body))
	if err != nil {
		return err
	}
	r.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusCreated {
		return fmt.Errorf("POST %s: %s", r.URL, response.Status)
	}
	return nil
}
