package nbi_test

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"floe/scripts/floetest/memnet"
	"floe/transport/nbi"
)

// bare returns an instance as appmgr announces it, without an xApp name.
func bare(name, host string) string {
	return `{"name":null,"instances":[{"name":"` + name + `","ip":"` + host + `","port":4560}]}`
}

func wantPrograms(t *testing.T, g *group, want ...string) {
	t.Helper()
	if got := g.View().Routes.Facts.Programs(); !slices.Equal(got, want) {
		t.Errorf("programs %q, want %q", got, want)
	}
}

func TestRunningXAppsOutliveARestartOfAppmgr(t *testing.T) {
	memnet.Test(t, testRunningXAppsOutliveARestartOfAppmgr)
}

func testRunningXAppsOutliveARestartOfAppmgr(t *testing.T) {
	g := newGroup(t)
	appmgr, url := newManager(t, "["+hw+","+kpimon+"]")
	var stopped atomic.Bool
	s := nbi.NewSources(nbi.SourcesConfig{Cluster: g, URLs: nbi.URLs{XApps: url}, Client: client(t),
		Reachable: func(context.Context, string) bool { return !stopped.Load() }})
	f := serve(t, nbi.Config{Cluster: g, XApps: s, CommitWithin: deadline})
	pull := func(list string) string {
		t.Helper()
		appmgr.respondWith(200, list)
		eventually(t, "the list is applied", func() bool { return s.PullXApps(t.Context()) == nil })
		return strings.Join(nbi.Problems(g.View().Routes.Facts), "\n")
	}
	pull("[" + hw + "," + kpimon + "]")
	version := g.View().TableVersion()
	if problems := pull("[]"); !strings.Contains(problems, "hw (hw:4560), kpimon") || g.View().TableVersion() != version {
		t.Errorf("problems %q, version %d after %d", problems, g.View().TableVersion(), version)
	}
	if problems := pull("[" + hw + "]"); strings.Contains(problems, "hw") {
		t.Errorf("problems = %q, want none about hw", problems)
	}
	f.want(200, "POST", "/handles/xapp-handle/", announce("deployed", hw))
	wantPrograms(t, g, "hw:4560", "kpimon:4560")
	f.want(200, "POST", "/handles/xapp-handle/", announce("undeployed", bare("kpimon-1", "kpimon")))
	wantPrograms(t, g, "hw:4560")
	stopped.Store(true)
	pull("[]")
	wantPrograms(t, g, "hw:4560") // floe keeps dialing it
}

func TestWebHookWithoutXAppNameUpdatesSingleInstance(t *testing.T) {
	memnet.Test(t, testWebHookWithoutXAppNameUpdatesSingleInstance)
}

func testWebHookWithoutXAppNameUpdatesSingleInstance(t *testing.T) {
	g := newGroup(t)
	f := serve(t, nbi.Config{Cluster: g, CommitWithin: deadline})
	hook := func(event, xapp string) { f.want(200, "POST", "/handles/xapp-handle/", announce(event, xapp)) }
	hook("deployed", `{"name":"x","instances":[{"name":"x-1","ip":"a","port":4560},{"name":"x-2","ip":"b","port":4560}]}`)
	hook("deployed", bare("x-2", "c"))
	hook("deployed", bare("y", "d"))
	wantPrograms(t, g, "a:4560", "c:4560", "d:4560")
	hook("undeployed", bare("x-1", "a"))
	hook("undeployed", bare("unknown", "z"))
	wantPrograms(t, g, "c:4560", "d:4560")
}
