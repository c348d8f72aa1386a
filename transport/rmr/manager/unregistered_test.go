package manager

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"floe/fsm"
	"floe/routing/derive"
	"floe/scripts/floetest/memnet"
	"floe/scripts/rmrapp"
)

const xAppService = "service-ricxapp-qp-rmr.ricxapp"

var configureRIC = inventory(derive.Change{Kind: derive.SetConfig, Config: &derive.Config{MessageTypes: []derive.MessageType{{Name: "X"}}}})

func withRICFlag(c *Config) { c.RIC = true }

// resolvingAllButPods lets every name resolve that does not start with "pod".
func resolvingAllButPods(c *Config) {
	c.Resolve = func(ctx context.Context, host string) ([]netip.Addr, error) {
		if strings.HasPrefix(host, "pod") {
			return resolveOnlyIPs(ctx, host)
		}
		return []netip.Addr{netip.MustParseAddr("10.0.0.1")}, nil
	}
}

func TestUnregisteredXAppKeepsItsSeedFileUntilItIsKnown(t *testing.T) {
	for _, name := range []string{xAppService, "pod-qp"} {
		for step, known := range map[string]fsm.Op{
			"registered": addE2T(name + ":4560"),
			"a listener": fsm.ChangeListeners{Add: []string{name + ":4561"}},
		} {
			memnet.Run(t, name+" "+step, func(t *testing.T) {
				g, m := serveRoutes(t, resolvingAllButPods)
				g.must(t, configureRIC)
				a := startServed(t, m.address, onHost(t, name, "10.0.0.1"), seeded)
				wantRoute(t, a, "seed:1")
				wantStates(t, m)
				wantWarning(t, m, "listeners: "+name+":4560 (floe routes listeners add "+name+":4561)")

				g.must(t, known)
				wantWarning(t, m, "")
				routed(t, a, 100, "a:1")
			})
		}
	}
}

func TestFirstRequestInARICIsIgnoredBeforeTheConfigurationIsCommitted(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, m := serveRoutes(t, withRICFlag, resolvingAllButPods)
		wantRoute(t, startServed(t, m.address, onHost(t, xAppService, "10.0.0.1"), seeded), "seed:1")
	})
}

// A new E2 termination needs a table to announce itself.
func TestUnknownAppOfARICIsServedIfItsNameResolvesOrIsOfThePlatform(t *testing.T) {
	for name, resolver := range map[string]func(*Config){
		"e2term-beta":                    resolvingAllButPods,
		"10.0.0.1":                       withRICFlag,
		"service-ricplt-e2term-rmr-beta": withRICFlag,
	} {
		memnet.Run(t, name, func(t *testing.T) {
			_, m := serveRoutes(t, withRICFlag, resolver)
			wantRoute(t, startServed(t, m.address, onHost(t, name, "10.0.0.1")), "a:1")
		})
	}
}

// srsRAN's RIC has subscriptions and E2Ts, but its xApps register with no appmgr.
func TestEveryAppIsServedWithoutARICsConfiguration(t *testing.T) {
	for _, name := range []string{xAppService, "pod-qp"} {
		memnet.Run(t, name, func(t *testing.T) {
			g, m := serveRoutes(t)
			g.must(t, addE2T("10.0.0.9:38000"), inventory(derive.Change{Kind: derive.Subscribe, SubID: 1, Endpoint: "x:1"}))
			a := startServed(t, m.address, onHost(t, name, "10.0.0.1"), seeded)
			wantRoute(t, a, "a:1")

			end(a)
			wantVacated(t, g, name+":4560", kpiAddress)
		})
	}
}

func TestUnregisteredXAppWithARecordIsServedUntilItEnds(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g, m := serveRoutes(t)
		xapp := startServed(t, m.address, onHost(t, xAppService, "10.0.0.1"))
		pod := startServed(t, m.address, onHost(t, "pod-qp", "10.0.0.2"))
		m.halt()
		m = serve(t, g, withRICFlag, resolving(xAppService, "10.0.0.1"))
		wantChanges(t, g, xapp)
		wantRoute(t, pod, "changed:1")

		end(xapp)
		end(pod)
		wantStates(t, m, "pod-qp:4560 unreachable", xAppService+":4560 unreachable")

		next := startServed(t, m.address, onHost(t, xAppService, "10.0.0.1"), seeded)
		time.Sleep(time.Minute)
		wantRoute(t, next, "seed:1")
		wantStates(t, m, "pod-qp:4560 unreachable")
	})
}

func TestUnregisteredXAppThatASidecarsRestartHasCutOffIsNamedUntilItIsAListener(t *testing.T) {
	for name, nodeRestart := range map[string]bool{"at once": false, "after a node restart": true} {
		memnet.Run(t, name, func(t *testing.T) {
			g, m := serveRoutes(t, resolving(xAppService, "10.0.0.1"))
			a := startServed(t, m.address, onHost(t, xAppService, "10.0.0.1"))
			g.must(t, configureRIC)
			restartSidecar(t, a)
			if nodeRestart {
				m.halt()
				m = serve(t, g, resolving(xAppService, "10.0.0.1"))
			}

			g.load(t, "mse|100|-1|b:1")
			time.Sleep(time.Minute)
			wantRoute(t, a, "a:1")
			wantStates(t, m, xAppService+":4560 unreachable")
			wantWarning(t, m, xAppService+":4560 (floe routes listeners add "+kpiAddress+")")

			g.must(t, fsm.ChangeListeners{Add: []string{kpiAddress}})
			time.Sleep(15 * time.Second)
			wantRoute(t, a, "b:1")
			wantWarning(t, m, "")
			wantChanges(t, g, a)
			noFaults(t, a)
		})
	}
}

func TestUndeployedXAppIsForgottenWhenItEnds(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g, m := serveRoutes(t, withRICFlag)
		g.must(t, addE2T(xAppService+":4560"))
		a := startServed(t, m.address, onHost(t, xAppService, "10.0.0.1"))
		g.must(t, inventory(derive.Change{Kind: derive.SetE2Ts}))
		end(a)
		wantStates(t, m)
		wantWarning(t, m, "")
	})
}

func TestXAppThatIsUndeployedAfterItsEndIsNotDialedByItsName(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g, m := serveRoutes(t, withRICFlag, resolving(xAppService, "10.0.0.2"))
		g.must(t, addE2T(xAppService+":4560"))
		end(startServed(t, m.address, onHost(t, xAppService, "10.0.0.1")))
		wantStates(t, m, xAppService+":4560 unreachable")

		g.must(t, inventory(derive.Change{Kind: derive.SetE2Ts}))
		wantRoute(t, startServed(t, m.address, onHost(t, xAppService, "10.0.0.2"), seeded), "seed:1")
		wantStates(t, m)
	})
}

func TestAppIsServedOnceTheResolverRespondsAgain(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var responds atomic.Bool
		_, m := serveRoutes(t, withRICFlag, func(c *Config) {
			c.Resolve = func(ctx context.Context, _ string) ([]netip.Addr, error) {
				if !responds.Load() {
					<-ctx.Done()
				}
				return nil, ctx.Err()
			}
		})
		a := startServed(t, m.address, onHost(t, "e2term", "10.0.0.1"))
		wantRoute(t, a, "")

		responds.Store(true)
		routed(t, a, 100, "a:1")
		if got := strings.Join(m.Warnings(), "\n"); strings.Contains(got, "get no table") {
			t.Errorf("warnings %q", got)
		}
	})
}

func TestIgnoredAppIsNamedOnlyWhileItKeepsRequesting(t *testing.T) {
	for _, every := range []time.Duration{5 * time.Second, time.Minute} {
		memnet.Run(t, every.String(), func(t *testing.T) {
			g, m := serveRoutes(t, withRICFlag, resolving(xAppService, "10.0.0.1"))
			a := start(t, m.address, onHost(t, "pod-qp", "10.0.0.1"), func(c *rmrapp.Config) { c.Every = every })
			time.Sleep(every)
			for range 100 {
				time.Sleep(time.Second)
				wantWarning(t, m, "add pod-qp:4561)")
			}

			g.must(t, addE2T(xAppService+":4560")) // it registers under the name of its Service, and is dialed there
			routed(t, a, 100, "a:1")
			time.Sleep(2*every + time.Second)
			wantWarning(t, m, "")
		})
	}
}

// A registration lets floe dial the Service. The replica that it reaches there would not request again.
func TestAllIgnoredReplicasGetRecordsOnceTheirXAppRegisters(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g, m := serveRoutes(t, withRICFlag, resolving(xAppService, "10.0.0.1"))
		seldom := func(c *rmrapp.Config) { c.Every = 7 * time.Second }
		replicas := []*rmrapp.App{
			startServed(t, m.address, onHost(t, xAppService, "10.0.0.1"), seldom),
			startServed(t, m.address, onHost(t, xAppService, "10.0.0.2"), seldom),
			startServed(t, m.address, onHost(t, xAppService, "10.0.0.3"), seldom),
		}
		g.must(t, addE2T(xAppService+":4560"))
		time.Sleep(time.Minute)

		g.load(t, "mse|100|-1|b:1")
		time.Sleep(time.Second)
		for _, a := range replicas {
			wantRoute(t, a, "b:1")
		}
		noFaults(t, replicas...)
	})
}

func TestIgnoredAppIsNoLongerNamedOnceItHasEnded(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, m := serveRoutes(t, withRICFlag)
		end(startServed(t, m.address, onHost(t, xAppService, "10.0.0.1")))
		wantWarning(t, m, "")
	})
}

func TestAppThatBecomesKnownDuringItsLookupIsServedWithoutAnotherRequest(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g, m := serveRoutes(t, withRICFlag, func(c *Config) {
			c.Resolve = func(ctx context.Context, _ string) ([]netip.Addr, error) {
				<-ctx.Done()
				return nil, ctx.Err()
			}
		})
		a := start(t, m.address, onHost(t, "pod-qp", "10.0.0.1"), func(c *rmrapp.Config) { c.Every = time.Hour })
		time.Sleep(time.Second)
		g.must(t, addE2T("pod-qp:4560"))
		time.Sleep(2500 * time.Millisecond)
		wantRoute(t, a, "a:1")
	})
}

func TestRequestOnASessionsConnectionNeedsNoLookup(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var lookups atomic.Int32
		m := serve(t, newFakeNode(t), withRICFlag, func(c *Config) {
			c.Resolve = func(context.Context, string) ([]netip.Addr, error) {
				lookups.Add(1)
				return nil, nil
			}
		})

		a := startServed(t, m.address, onHost(t, "e2term", "10.0.0.1")) // without routes it keeps requesting
		if got := lookups.Load(); got != 1 || a.Stats().Asked < 2 {
			t.Errorf("%d lookups for %d requests, want 1 for several", got, a.Stats().Asked)
		}
	})
}

func TestKnownAppIsServedWithoutALookup(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, m := serveRoutes(t, withRICFlag, func(c *Config) {
			c.Resolve = func(context.Context, string) ([]netip.Addr, error) {
				t.Error("a slow resolver would delay the app")
				return nil, nil
			}
		})
		wantRoute(t, startServed(t, m.address, onHost(t, platformPrefix+"e2mgr", "10.0.0.1")), "a:1")
	})
}

func TestDefaultResolverAcceptsAnIPAddress(t *testing.T) {
	g := newFakeNode(t)
	if New(Config{Cluster: g, RIC: true}).mustRegister(g.View(), "127.0.0.1:4560", nil) {
		t.Error("the app is ignored")
	}
}

// secondProcess runs an app beside another in one pod, with its own ports.
func secondProcess(c *rmrapp.Config) {
	c.Listen = "10.0.0.1:4570"
	c.Control = "10.0.0.1:4571"
}

func TestAppIsKnownByTheHostNameOfAnInventoryEntry(t *testing.T) {
	for _, c := range []struct {
		entry, name string
		want        bool
	}{
		{entry: xAppService + ":4560", name: xAppService + ":4570", want: true},
		{entry: xAppService + ":4560", name: xAppService + ":4570@10.0.0.1:4571", want: true},
		{entry: xAppService + ":4560", name: xAppService + ".svc.cluster.local:4560", want: true},
		{entry: xAppService + ":4560", name: "service-ricxapp-qp-rmr:4570", want: true},
		{entry: "slice:4560", name: "slice.ricxapp:4570", want: true},
		{entry: "slice-b.test:4560", name: "slice-b.test:4570", want: true},
		{entry: xAppService + ":4560", name: xAppService + "-staging:4560"},
		{entry: xAppService + "-staging:4560", name: xAppService + ":4560"},
		{entry: "slice.prod.svc:4560", name: "slice.test.svc:4560"},
		{entry: "slicer.ricxapp:4560", name: "slice.ricxapp:4560"},
		{entry: "slice.ricxapp:4560", name: "slicer.ricxapp:4560"},
		{entry: "10.0.0.1:4560", name: "10.0.0.1:4570"},
		{entry: "10.0.0.1:4560", name: "10.0.0.2:4560"},
		{entry: "10.0.0.1:4560", name: "10.ricxapp:4560"},
		{entry: "[fd00::1]:4560", name: "[fd00::1]:4570"},
	} {
		g := newFakeNode(t)
		for _, entry := range []string{c.entry, "a.ricxapp:4560", "slice-b.ricxapp:4560", "z.ricxapp:4560"} {
			g.must(t, addE2T(entry))
		}
		if got := isKnown(g.View(), c.name, nil); got != c.want {
			t.Errorf("with the entry %s, isKnown(%s) = %v", c.entry, c.name, got)
		}
	}
}

func TestSecondProcessOfARegisteredXAppIsServedAlsoAfterANodeRestart(t *testing.T) {
	for name, mode := range map[string]func(*Config){"by default": withRICFlag, "known only": knownOnly} {
		memnet.Run(t, name, func(t *testing.T) {
			g, m := serveRoutes(t, withRICFlag, mode)
			g.must(t, addE2T(xAppService+":4560"))
			second := startServed(t, m.address, onHost(t, xAppService, "10.0.0.1"), secondProcess)
			wantRoute(t, second, "a:1")
			wantWarning(t, m, "")

			m.halt()
			serve(t, g, withRICFlag, mode)
			wantChanges(t, g, second)
		})
	}
}

func TestEndedProcessIsExpectedOnlyIfItIsRegisteredItself(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g, m := serveRoutes(t, withRICFlag)
		g.must(t, addE2T(xAppService+":4560"))
		xapp := startServed(t, m.address, onHost(t, xAppService, "10.0.0.1"))
		tool := startServed(t, m.address, onHost(t, xAppService, "10.0.0.1"), secondProcess)
		wantExpected := func(when string, want ...string) {
			t.Helper()
			var got []string
			for _, a := range m.ExpectedApps() {
				got = append(got, a.Name)
			}
			if !slices.Equal(got, want) {
				t.Errorf("%s: %q are expected, want %q", when, got, want)
			}
		}

		heal := memnet.Of(t).Blackhole(tool.ControlAddress())
		tool.DropConnections()
		time.Sleep(time.Minute)
		wantExpected("cut off", xAppService+":4560", xAppService+":4570")
		heal()
		time.Sleep(time.Minute)

		end(tool)
		wantWarning(t, m, xAppService+":4570 (floe routes listeners add 10.0.0.1:4571)")
		end(xapp)
		wantExpected("ended", xAppService+":4560")
	})
}

func TestSecondProcessOfAnUndeployedXAppIsForgottenWhenItEnds(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g, m := serveRoutes(t, withRICFlag)
		g.must(t, addE2T(xAppService+":4560"))
		second := startServed(t, m.address, onHost(t, xAppService, "10.0.0.1"), secondProcess)

		g.must(t, inventory(derive.Change{Kind: derive.SetE2Ts}))
		end(second)
		wantStates(t, m)
		wantWarning(t, m, "")
	})
}

func TestEndedAppWhoseNextProcessIsIgnoredHasOneWarning(t *testing.T) {
	for _, nextIP := range []string{"10.0.0.1", "10.0.0.2"} {
		memnet.Run(t, nextIP, func(t *testing.T) {
			g, m := serveRoutes(t)
			first := startServed(t, m.address, onHost(t, "pod-qp", "10.0.0.1"))
			g.must(t, configureRIC)
			end(first)

			startServed(t, m.address, onHost(t, "pod-qp", nextIP))
			if got := m.Warnings(); len(got) != 1 || !strings.Contains(got[0], "listeners add pod-qp:4561)") {
				t.Errorf("warnings %q, want only that of the ignored app", got)
			}
		})
	}
}

func TestAppThatItsHostNameHasLedToOutlastsAnIgnoredNamesake(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var outage atomic.Bool
		g, m := serveRoutes(t, withRICFlag, resolving("kpi", "10.0.0.1"), func(c *Config) {
			c.Resolve = func(ctx context.Context, host string) ([]netip.Addr, error) {
				if outage.Load() {
					return resolveOnlyIPs(ctx, host)
				}
				return nil, nil
			}
		})
		a := startServed(t, m.address, onHost(t, "kpi", "10.0.0.1"))
		restartSidecar(t, a)
		time.Sleep(time.Minute)
		wantVacated(t, g, "kpi:4560", kpiAddress)

		outage.Store(true)
		wantRoute(t, startServed(t, m.address, onHost(t, "kpi", "10.0.0.2")), "")
		wantChanges(t, g, a)
	})
}

func TestSecondProcessOfAnUndeployedXAppIsNotCalledUnregisteredAfterANodeRestart(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g, m := serveRoutes(t, withRICFlag)
		xapps := []derive.XApp{{Name: "qp", Instances: []derive.Instance{{IP: xAppService, Port: 4560}}}}
		g.must(t, inventory(derive.Change{Kind: derive.PutXApps, XApps: xapps},
			derive.Change{Kind: derive.Subscribe, SubID: 1, Endpoint: xAppService + ":4560"}))
		second := startServed(t, m.address, onHost(t, xAppService, "10.0.0.1"), secondProcess)
		g.must(t, inventory(derive.Change{Kind: derive.DropXApps, XApps: xapps}))

		m.halt()
		m = serve(t, g, withRICFlag)
		wantChanges(t, g, second)
		wantWarning(t, m, "")
	})
}

func TestAppThatIsCutOffOutlastsAnIgnoredNamesake(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g, m := serveRoutes(t)
		a := startServed(t, m.address, onHost(t, "pod-qp", "10.0.0.1"))
		g.must(t, configureRIC)
		heal := memnet.Of(t).Blackhole(a.ControlAddress())
		a.DropConnections()

		wantRoute(t, startServed(t, m.address, onHost(t, "pod-qp", "10.0.0.2")), "")
		heal()
		time.Sleep(time.Minute)
		wantChanges(t, g, a)
	})
}
