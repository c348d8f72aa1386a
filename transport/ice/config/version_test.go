package config

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"floe/transport/ice/client"
	"floe/transport/ice/discovery"
	"floe/transport/ice/proto"
)

func loadVersion(t *testing.T, version, lines string) *Plan {
	t.Helper()
	plan, err := load(t, nil, "IceBox.Service.Bus=IceStormService"+version+":createIceStorm\n"+listeners+lines)
	if err != nil {
		t.Fatal(err)
	}
	return plan
}

func TestVersionDecidesPrefixAndTLSDefaults(t *testing.T) {
	const as37, as38 = "3.7 Bus.TopicManager 3 false", "3.8 IceStorm.TopicManager 0 true"
	for _, tt := range []struct{ entry, property, want string }{
		{",37", "", as37}, {",3.7.10", "", as37}, {",37++11", "", as37}, {"", "", as37}, {",38", "3.7", as37},
		{",38", "", as38}, {",3.8", "", as38}, {",38a0", "", as38}, {",40", "", as38}, {"", "3.8.3", as38}, {"", "38", as38},
	} {
		plan := loadVersion(t, tt.entry, "Bus.TopicManager.Endpoints=tcp\nIceSSL.CAs=ca\nFloe.IceVersion="+tt.property)
		s := plan.Services[0]
		got := fmt.Sprint(s.Version.Name, " ", s.Manager.Name, " ", s.SSL.DepthMax, s.SSL.VerifyServers)
		if got != tt.want || s.Version.Named != (tt.entry+tt.property != "") || len(s.Flags) > 0 || plan.Err() != nil {
			t.Errorf("%+v: got %s, named %t, flags %v, %v", tt, got, s.Version.Named, s.Flags, plan.Err())
		}
	}
	if s := loadVersion(t, "", "Bus.Trace.Topic=1").Services[0]; s.Manager.From == nil {
		t.Error("a leftover property hides the endpoints")
	}
}

func TestTimeoutsFollowTheVersion(t *testing.T) {
	const s, never, unlimited = time.Second, client.Never, "IceStorm.Send.Timeout=-1\n"
	type limits = client.Timeouts
	for _, tt := range []struct {
		version, lines string
		want           limits
	}{
		{",37", "IceStorm.Send.Timeout=1000", limits{Silence: 60 * s}},
		{",37", "IceStorm.Send.Timeout=90000\nIce.ACM.Close=2", limits{Silence: 90 * s}},
		{",37", unlimited + "Ice.ACM.Timeout=5\nIce.ACM.Client.Timeout=7", limits{Stall: never, Silence: 7 * s}},
		{",37", "Ice.ACM.Close=1", limits{Silence: never}},
		{",38", "IceStorm.Send.Timeout=1000", limits{Silence: s, Connect: 20 * s, WholeCall: true}},
		{",38", unlimited + "Ice.Connection.Client.ConnectTimeout=0", limits{Stall: never, Silence: 60 * s, Connect: never}},
		{",38", unlimited + "Ice.Connection.Client.EnableIdleCheck=0", limits{Stall: never, Silence: never, Connect: 20 * s}},
	} {
		if got := loadVersion(t, tt.version, tt.lines).Services[0].Timeouts; got != tt.want {
			t.Errorf("%+v: got %+v", tt, got)
		}
	}
}

func TestVerdictsOfIce38(t *testing.T) {
	const plugin = "Ice.Plugin.IceDiscovery=1\n"
	for lines, want := range map[string]string{
		"Floe.IceVersion=3.80": "refused", "IceStorm.Publish.AllowedOrigins=app.example": "refused",
		"IceStorm.Publish.AllowedOrigins=*": "honoured", "IceStorm.Send.Timeout=-1": "honoured",
		"Ice.ACM.Timeout=5": "icebox 3.8 does not start", "IceStorm.Discard.Interval=2": "--max-age",
		"Ice.Plugin.Find=IceLocatorDiscovery:createIceLocatorDiscovery": "honoured",
		plugin + "IceDiscovery.Timeout=0":                               "refused", plugin + "IceDiscovery.Port=65536": "refused",
		plugin + "IceDiscovery.Lookup=tcp -p 1": "refused", plugin + "IceDiscovery.Interface=absent0": "refused",
		plugin + "Ice.Default.Locator=L:tcp -p 1":                                            "irrelevant",
		plugin + "Ice.PluginLoadOrder=IceLocatorDiscovery\nIce.Plugin.IceLocatorDiscovery=1": "irrelevant",
	} {
		entries := loadVersion(t, ",38", lines).Entries
		if e := entries[len(entries)-1]; !strings.Contains(string(e.Verdict)+e.Reason, want) {
			t.Errorf("%s: %s: %s; want %s", lines, e.Verdict, e.Reason, want)
		}
	}
}

func TestDiscoveryPropertiesConfigureThePlugin(t *testing.T) {
	lines := strings.ReplaceAll("Ice.Plugin.IceDiscovery=1 Address=239.1.1.1 Port=5 Interface=127.0.0.1 DomainId=d "+
		"RetryCount=0 Timeout=7 LatencyMultiplier=2 Reply.PublishedHost=h", " ", "\nIceDiscovery.")
	group := []proto.Endpoint{{Type: proto.EndpointUDP, Host: "239.1.1.1", Port: 5, Interface: "127.0.0.1"}}
	want := &discovery.Config{Scope: "d", Lookup: group, Multicast: group, Timeout: 7 * time.Millisecond, LatencyMultiplier: 2,
		Reply: proto.Endpoint{Host: "127.0.0.1"}, Published: proto.Endpoint{Host: "h"}}
	if s := loadVersion(t, ",38", lines).Services[0]; fmt.Sprint(s.Discovery) != fmt.Sprint(want) || s.Flags[0].Name != "ice-locator" {
		t.Errorf("got %+v and %v, want %+v and a locator", s.Discovery, s.Flags, want)
	}
}

func TestChangedPropertiesDefineViewsAndHideSecrets(t *testing.T) {
	f := loadVersion(t, ",38", "Ice.Admin.Endpoints=tcp\nIceMX.Metrics.Old.GroupBy=id").Admin.Config.Services[0].Facets
	if _, err := f.With(map[string]string{"IceMX.Metrics.Bad.Accept.id": "("}); err == nil {
		t.Error("an invalid filter is accepted")
	}
	f, err := f.With(map[string]string{"IceMX.Metrics.Old.GroupBy": "", "IceMX.Metrics.New.GroupBy": "id", "IceSSL.Password": "x"})
	if _, ok := f.Views["New"]; err != nil || !ok || len(f.Views) != 1 || f.Properties["IceSSL.Password"] != "" {
		t.Errorf("got %+v, %v", f, err)
	}
}

func TestOnlyUnknownPluginsAreLacking(t *testing.T) {
	for line, want := range map[string]bool{"IceSSL=x": false, "D=IceDiscovery:createIceDiscovery": false, "Own=Own:create": true} {
		if loadVersion(t, ",37", pluginPrefix+line).Services[0].LacksPlugin != want {
			t.Errorf("%s: want %t", line, want)
		}
	}
}

func TestPropertiesReachThePlan(t *testing.T) {
	const find, admin = "Ice.Plugin.Find=IceLocatorDiscovery:createIceLocatorDiscovery\n", "Ice.Admin.Endpoints=tcp\n"
	lookup := func(_ *Plan, s *Service) any {
		d := s.Discovery
		return fmt.Sprintf("%t %q %d %d %s %q", d.FindsLocator, d.Scope, d.Retries, len(d.Multicast), d.Lookup[0].Host, d.Reply.Host)
	}
	former := func(_ *Plan, s *Service) any { return s.Database37 }
	for _, tt := range []struct {
		lines, want string
		get         func(*Plan, *Service) any
	}{
		{find + "Find.Interface=*\nFind.InstanceName=G\nFind.Port=65535", `true "G" 3 0 239.255.0.1 ""`, lookup},
		{find + "Find.Lookup=udp -p 1\nFind.RetryCount=0", `true "" 0 0 127.0.0.1 ""`, lookup},
		{"", "<nil>", func(_ *Plan, s *Service) any { return s.Discovery }},
		{"", "", former}, {"Bus.Trace.Topic=1", "Bus", former}, {"Bus.LMDB.Path=/old", "/old", former},
		{"IceStorm.Publish.AllowedOrigins=HTTP://A:81", "[http://a:81]", func(_ *Plan, s *Service) any { return s.Publish.Origins }},
		{"Floe.Bind=::1", "Bind", func(_ *Plan, s *Service) any { return s.Flags[0].Name }},
		{"Floe.IceVersion=37", "true", func(_ *Plan, s *Service) any { return strings.HasSuffix(s.From.Reason, "Ice 3.7") }},
		{"Ice.Override.Secure=1", "true", func(_ *Plan, s *Service) any { return s.Selection.SecureOnly }},
		{admin + find + "Ice.Admin.ServerId=s", "s", func(p *Plan, _ *Service) any { return p.Admin.ServerID }},
		{admin + "IceSSL.CAs=ca", "true", func(p *Plan, _ *Service) any { return p.Admin.SSL.VerifyServers }},
		{admin + "IceStorm.Flush.Timeout=5", "5", func(p *Plan, _ *Service) any {
			f, _ := p.Admin.Config.Services[0].Facets.With(map[string]string{"A.B": "1"})
			return f.Properties["IceStorm.Flush.Timeout"]
		}},
	} {
		plan := loadVersion(t, ",38", tt.lines)
		if got := fmt.Sprint(tt.get(plan, plan.Services[0])); got != tt.want || plan.Err() != nil {
			t.Errorf("%s: got %s (%v), want %s", tt.lines, got, plan.Err(), tt.want)
		}
	}
	if plan, err := load(t, nil, listeners+"Floe.IceVersion=3.8"); err != nil || plan.Services[0].Version.Name != "3.8" {
		t.Errorf("a service's own file cannot name its version: %v", err)
	}
	if reason := loadVersion(t, "", "").Services[0].From.Reason; !strings.Contains(reason, versionProperty) {
		t.Errorf("an entry point without a version: %s", reason)
	}
}

func TestDbHomeIsIrrelevantIfTheEntryPointNames37OrLater(t *testing.T) {
	for version, applies := range map[string]bool{"": true, ",36": true, ",37": false, ",3.8": false} {
		plan := loadVersion(t, version, "Freeze.DbEnv.Bus.DbHome=db")
		s, line := plan.Services[0], plan.Entries[len(plan.Entries)-1]
		if (s.Freeze != nil) != applies || line.Warn != applies || s.FreezeHome == "" {
			t.Errorf("%q: Freeze is %v in %q, and the line is %+v", version, s.Freeze, s.FreezeHome, line)
		}
	}
}
