package manager

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"floe/cluster/wake"
	"floe/fsm"
	"floe/routing/derive"
	"floe/scripts/floetest/memnet"
	"floe/scripts/rmrapp"
)

const (
	kpiAddress = "10.0.0.1:4561"
	serveKPI   = "kpi:4560 (floe routes listeners add 10.0.0.1:4561)"
)

// serveRoutes returns a running manager with one route.
func serveRoutes(t *testing.T, change ...func(*Config)) (*fakeNode, *testManager) {
	g := newFakeNode(t)
	g.load(t, "mse|100|-1|a:1")
	return g, serve(t, g, change...)
}

// end stops an app, and gives the manager time to notice.
func end(a *rmrapp.App) {
	a.Close()
	time.Sleep(2 * time.Second)
}

// restartSidecar closes an app's connections and refuses new ones for a moment, while the app keeps running.
func restartSidecar(t *testing.T, a *rmrapp.App) {
	t.Helper()
	refuseControl(t, a, true)
	a.DropConnections()
	time.Sleep(2 * time.Second)
	refuseControl(t, a, false)
}

func refuseControl(t *testing.T, a *rmrapp.App, on bool) {
	t.Helper()
	if err := a.RefuseControl(on); err != nil {
		t.Fatal(err)
	}
}

func wantVacated(t *testing.T, g *fakeNode, name string, want ...string) {
	t.Helper()
	if a, known := g.View().App(name); !known || !slices.Equal(a.Vacated, want) {
		t.Errorf("record = %+v, want the vacated addresses %q", a, want)
	}
}

// wantChanges checks that an app follows a change of routes.
func wantChanges(t *testing.T, g *fakeNode, a *rmrapp.App) {
	t.Helper()
	g.load(t, "mse|100|-1|changed:1")
	time.Sleep(15 * time.Second)
	wantRoute(t, a, "changed:1")
}

func TestProgramAtTheAddressOfAnEndedAppKeepsItsSeedFile(t *testing.T) {
	for name, c := range map[string]struct {
		app         string
		nodeRestart bool
	}{
		"a host name":                       {app: "kpi"},
		"a host name, after a node restart": {app: "kpi", nodeRestart: true},
		"no name":                           {app: "10.0.0.1"},
		"no name, after a node restart":     {app: "10.0.0.1", nodeRestart: true},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			g, m := serveRoutes(t)
			end(startServed(t, m.address, onHost(t, c.app, "10.0.0.1")))
			if c.nodeRestart {
				m.halt()
				m = serve(t, g)
			}

			other := startServed(t, "", onHost(t, "other", "10.0.0.1"), seeded)
			time.Sleep(time.Minute)
			wantRoute(t, other, "seed:1")
			wantStates(t, m, c.app+":4560 unreachable")
			wantWarning(t, m, c.app+":4560 (floe routes listeners add 10.0.0.1:4561)")
			if got := m.ExpectedApps(); len(got) != 1 || got[0].Error == "" || got[0].AgeSeconds < 60 || got[0].Address != kpiAddress {
				t.Errorf("ExpectedApps() = %+v, want an app that raises its alert", got)
			}

			time.Sleep(25 * time.Hour)
			wantStates(t, m)
		})
	}
}

func TestEndedAppIsNotDialedWhileItsEndCannotBeCommitted(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g, m := serveRoutes(t)
		var failing atomic.Bool
		failing.Store(true)
		g.Intercept(func(op fsm.Op) error {
			if op.Kind() == fsm.KindVacateApps && failing.Load() {
				return errors.New("timeout")
			}
			return nil
		})
		end(startServed(t, m.address, onHost(t, "kpi", "10.0.0.1")))
		other := startServed(t, "", onHost(t, "other", "10.0.0.1"), seeded)
		wantVacated(t, g, "kpi:4560")

		failing.Store(false)
		time.Sleep(15 * time.Second)
		wantVacated(t, g, "kpi:4560", kpiAddress)
		wantRoute(t, other, "seed:1")
	})
}

func TestListenerThatIsAddedByNameGetsItsTableAtAnEndedAppsAddress(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g, m := serveRoutes(t, resolving("e2t", "10.0.0.1"))
		end(startServed(t, m.address, onHost(t, "kpi", "10.0.0.1")))

		g.must(t, fsm.ChangeListeners{Add: []string{"e2t:4561"}})
		wantChanges(t, g, startServed(t, "", onHost(t, "e2t", "10.0.0.1")))
		wantStates(t, m, "e2t:4561 current", "kpi:4560 unreachable")
	})
}

func TestRefusalsDuringAFailoverDoNotEndAnApp(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g, m := serveRoutes(t)
		a := startServed(t, m.address, onHost(t, "kpi", "10.0.0.1"))

		refuseControl(t, a, true)
		m.halt()
		serve(t, g)
		time.Sleep(4 * time.Second)
		refuseControl(t, a, false)
		wantChanges(t, g, a)
	})
}

// resettable records the connection on which an app requests.
type resettable struct {
	rmrapp.Network
	conn atomic.Pointer[memnet.Conn]
}

func (r *resettable) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	nc, err := r.Network.DialContext(ctx, network, address)
	if err == nil {
		r.conn.Store(nc.(*memnet.Conn))
	}
	return nc, err
}

func TestFirewallThatResetsAndThenRefusesDoesNotEndAnApp(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g, m := serveRoutes(t)
		network := &resettable{Network: hostNetwork{memnet.Of(t), "10.0.0.1"}}
		a := startServed(t, m.address, onHost(t, "kpi", "10.0.0.1"), func(c *rmrapp.Config) { c.Network = network })

		refuseControl(t, a, true)
		network.conn.Load().Reset()
		time.Sleep(4 * time.Second)
		refuseControl(t, a, false)
		wantChanges(t, g, a)
	})
}

func TestCloseStaysASignOfAnEndUntilTheAppShowsItselfAgain(t *testing.T) {
	for name, c := range map[string]struct {
		next func(*harness)
		want bool
	}{
		"the exiting process accepts a dial": {func(h *harness) { h.apply(dialed("x:2")) }, true},
		"it answers a dial":                  {func(h *harness) { h.apply(dialed("x:2")); h.confirm() }, false},
		"it is mute":                         {func(h *harness) { h.apply(dialed("x:2")); h.conn.missedAck = true }, false},
		"it requests":                        {func(h *harness) { h.apply(newRequest("x:2", "y:2")) }, false},
	} {
		h := sessionIn(t, stateSynced)
		h.apply(connLost{closedByPeer: true})
		c.next(h)
		h.apply(connLost{})
		if h.dialer.closedByApp != c.want {
			t.Errorf("%s: closedByApp = %v", name, !c.want)
		}
	}
}

func TestRefusalBeforeACloseIsNoSignOfAnEnd(t *testing.T) {
	h := sessionIn(t, stateSynced)
	h.dialer.vacated = map[string]bool{"x:2": true}
	h.apply(connLost{closedByPeer: true})
	if h.refusedAtAllIPs() {
		t.Error("the earlier refusal counts")
	}
}

func TestOnlyACloseByTheAppItselfIsASignOfItsEnd(t *testing.T) {
	unconfirmed, other := sessionIn(t, stateStale), sessionIn(t, stateSynced)
	other.conn.peer = identity{standIn, "other"}
	for name, h := range map[string]*harness{"a proxy without a backend": unconfirmed, "a stand-in": other} {
		h.apply(connLost{closedByPeer: true})
		if h.dialer.closedByApp {
			t.Errorf("the close by %s counts", name)
		}
	}
}

func TestAppThatIsCutOffAfterACloseKeepsItsAddress(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g, m := serveRoutes(t)
		a := startServed(t, m.address, onHost(t, "kpi", "10.0.0.1"))

		heal := memnet.Of(t).Blackhole(kpiAddress)
		a.DropConnections()
		time.Sleep(time.Minute)
		heal()
		wantChanges(t, g, a)
	})
}

func TestAppThatRestartsWhileANodeIsOutIsDialed(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeCluster(t, 2)
		g.load(t, "mse|100|-1|a:1")
		g.must(t, fsm.SetServing{Out: []string{"n2"}})
		m := serve(t, g)
		end(startServed(t, m.address, onHost(t, "kpi", "10.0.0.1")))

		const downNode = "10.0.0.9:4561"
		wantRoute(t, startServed(t, downNode, onHost(t, "kpi", "10.0.0.1")), "a:1")
	})
}

func TestAppThatRestartsAtOnceHasOneRecordAndGetsChanges(t *testing.T) {
	for _, pause := range []time.Duration{0, vacateInterval / 2, vacateInterval, 2 * vacateInterval} {
		for _, ip := range []string{"10.0.0.1", "10.0.0.2"} {
			memnet.Run(t, pause.String()+" "+ip, func(t *testing.T) {
				g, m := serveRoutes(t)
				startServed(t, m.address, onHost(t, "kpi", "10.0.0.1")).Close()
				time.Sleep(pause)
				a := startServed(t, m.address, onHost(t, "kpi", ip))

				wantVacated(t, g, "kpi:4560")
				a.DropConnections()
				wantChanges(t, g, a)
				wantStates(t, m, "kpi:4560 current")
				wantWarning(t, m, "")
			})
		}
	}
}

func TestAppThatASidecarsRestartHasCutOffIsNamedUntilItIsAListener(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g, m := serveRoutes(t)
		a := startServed(t, m.address, onHost(t, "kpi", "10.0.0.1"))
		restartSidecar(t, a)
		g.load(t, "mse|100|-1|b:1")
		time.Sleep(time.Minute)
		wantRoute(t, a, "a:1")
		wantWarning(t, m, serveKPI)

		g.must(t, fsm.ChangeListeners{Add: []string{kpiAddress}})
		time.Sleep(3 * time.Second)
		wantRoute(t, a, "b:1")
		wantWarning(t, m, "")
		if got := m.ExpectedApps(); len(got) != 1 || !got[0].Connected {
			t.Errorf("ExpectedApps() = %+v, want only the listener", got)
		}
	})
}

func TestAppWhoseNameResolvesOutlastsASidecarsRestartAndCanBecomeAReplica(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g, m := serveRoutes(t, resolving("kpi", "10.0.0.1"))
		a := startServed(t, m.address, onHost(t, "kpi", "10.0.0.1"))
		restartSidecar(t, a)
		time.Sleep(15 * time.Second)
		wantStates(t, m, "kpi:4560 current")
		wantWarning(t, m, "")

		startServed(t, m.address, onHost(t, "kpi", "10.0.0.2"))
		wantChanges(t, g, a)
	})
}

func TestNewcomerBehindAnEndedAppsNameHasTimeToAnswer(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, m := serveRoutes(t, resolving("kpi", "10.0.0.2"))
		end(startServed(t, m.address, onHost(t, "kpi", "10.0.0.1")))

		newcomer := start(t, "", onHost(t, "other", "10.0.0.2"))
		eventually(t, "the name is dialed", func() bool { return newcomer.Connections() > 0 })
		time.Sleep(newcomerTime - time.Second)
		wantRoute(t, newcomer, "")
		routed(t, newcomer, 100, "a:1")
	})
}

func TestEndedE2TWithoutANameIsFoundAtItsDefaultAddress(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g, m := serveRoutes(t)
		g.must(t, addE2T("10.0.0.1:4560"))
		end(startServed(t, m.address, onHost(t, "10.0.0.1", "10.0.0.1")))
		wantVacated(t, g, "10.0.0.1:4560", kpiAddress)
		if got := m.Problems(); len(got) != 1 {
			t.Errorf("Problems() = %q, want one", got)
		}

		wantChanges(t, g, startServed(t, "", onHost(t, "10.0.0.1", "10.0.0.1")))
	})
}

func TestEndedAppThatWasDeployedByItsAddressIsQuietOnceItIsUndeployed(t *testing.T) {
	undeploy := inventory(derive.Change{Kind: derive.SetE2Ts})
	for name, endsFirst := range map[string]bool{"it ends first": true, "it is undeployed first": false} {
		memnet.Run(t, name, func(t *testing.T) {
			g, m := serveRoutes(t)
			g.must(t, addE2T("10.0.0.1:4560"))
			a := startServed(t, m.address, onHost(t, "kpi", "10.0.0.1"))
			if endsFirst {
				end(a)
			}
			g.must(t, undeploy)
			end(a)

			wantVacated(t, g, "kpi:4560", kpiAddress)
			wantWarning(t, m, "")
			if got := m.ExpectedApps(); len(got) > 0 {
				t.Errorf("ExpectedApps() = %+v, want none", got)
			}
		})
	}
}

func TestEndedAppIsNamedOnlyByItsNodeAndWithAnAddressThatLeadsToIt(t *testing.T) {
	g := newFakeCluster(t, 2)
	for _, a := range []fsm.RegisterApp{
		{Name: "elsewhere:1", Control: []string{"10.0.0.1:2"}, Node: "n2"},
		{Name: "sidecar:1", Control: []string{"127.0.0.6:2", "10.0.0.2:2"}, Node: "n1"},
		{Name: "wildcard:1", Control: []string{"[fd00::3]:2", "0.0.0.0:2"}, Node: "n1"},
	} {
		g.must(t, a)
		record, _ := g.View().App(a.Name)
		g.must(t, fsm.VacateApps{Apps: []fsm.AppRef{refOf(record)}})
	}

	const want = "listener: sidecar:1 (floe routes listeners add 10.0.0.2:2), wildcard:1 (floe routes listeners add '[fd00::3]:2')"
	if got := strings.Join(New(Config{Cluster: g}).Warnings(), "\n"); !strings.HasSuffix(got, want) {
		t.Errorf("warnings %q, want %q", got, want)
	}
}

func TestAppsThatEndTogetherShareACommand(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g, m := serveRoutes(t)
		apps := []*rmrapp.App{startServed(t, m.address), startServed(t, m.address), startServed(t, m.address)}
		before := len(g.Proposals())
		for _, a := range apps {
			a.Close()
		}
		time.Sleep(time.Minute)

		if got := g.Proposals()[before:]; len(got) != 1 || len(got[0].Op.(fsm.VacateApps).Apps) != len(apps) {
			t.Errorf("proposals = %+v, want one for all apps", got)
		}
	})
}

func TestEndedAppStillAlertsButNeedsNoListenerIfASuccessorHasRequested(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, m := serveRoutes(t)
		end(startServed(t, m.address, onHost(t, "kpi", "10.0.0.1")))
		wantWarning(t, m, serveKPI)

		rc := startServed(t, m.address, onHost(t, "rc", "10.0.0.1"))
		wantWarning(t, m, "")
		if got := rc.Stats(); got.Events != 1 || got.Queries != 0 || len(m.ExpectedApps()) != 2 {
			t.Errorf("got %+v and %+v, want one table, no query and both apps", got, m.ExpectedApps())
		}
	})
}

func TestEndedXAppThatWasForgottenByItsAddressIsQuietAfterANodeRestart(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g, m := serveRoutes(t)
		end(startServed(t, m.address, onHost(t, "kpi", "10.0.0.1")))
		m.halt()
		g.must(t, inventory(
			derive.Change{Kind: derive.Subscribe, SubID: 1, Endpoint: "10.0.0.1:4560"},
			derive.Change{Kind: derive.Forget, Endpoint: "10.0.0.1:4560"}))

		m = serve(t, g)
		time.Sleep(time.Second)
		wantWarning(t, m, "")
	})
}

func TestEndedQueueKeepsWhatExceedsABatch(t *testing.T) {
	q := endedQueue{added: wake.NewSignal()}
	for serial := range uint64(maxBatch + 1) {
		q.add(fsm.AppRef{Serial: serial})
	}
	for _, want := range []int{maxBatch, 1, 0} {
		if got := len(q.take(func(fsm.AppRef) bool { return true })); got != want {
			t.Errorf("got %d apps, want %d", got, want)
		}
	}
}
