package server

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"floe/cluster/finding"
	"floe/fsm"
	"floe/topics/access"
	"floe/transport/certs"
	"floe/transport/http/api"
	iceconfig "floe/transport/ice/config"
	"floe/transport/ice/proto"
)

// tlsNode returns the settings of a node with TLS that other hosts can reach.
func tlsNode() Config {
	return Config{Bind: "10.0.0.1", TLS: certs.Files{Cert: "c", Key: "k", CA: "a"},
		AllowFrom: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/24")}}
}

func TestListenerWarnings(t *testing.T) {
	plain := func(c *Config) { c.TLS, c.Insecure = certs.Files{}, []string{"peer", "http"} }
	insecure := func(c *Config) { c.Insecure = []string{"http", "nats"} }
	ice := func(rules string) func(*Config) { return func(c *Config) { c.IceAllow = rules } }
	rmr := func(rules string) func(*Config) { return func(c *Config) { c.RMRAllow = rules } }
	ownList := func(c *Config) {
		c.AllowFromFor = map[string][]netip.Prefix{"ice-ssl": {netip.MustParsePrefix("10.9.0.0/16")}}
	}
	const allIce = " accepts anonymous changes, subscriptions and events from "
	for name, tt := range map[string]struct {
		change    func(*Config)
		tokens    bool
		listeners string
		want      []string // the beginning of each warning
	}{
		"no authentication": {change: plain, listeners: "http ice rmr nats"},
		"tokens": {change: plain, tokens: true, listeners: "http ice nats",
			want: []string{"--peer accepts anonymous control of the cluster from any host", "--ice" + allIce}},
		"TLS": {listeners: strings.Join(ListenerNames, " "), want: []string{
			"--ice" + allIce + "10.0.0.0/24; close it with --ice off, or restrict it with " +
				"--ice-allow 'change,subscribe,publish=cert'",
			"--ice-ws" + allIce + "10.", "--rmr ", "--rmr-topics ", "--rtg ", "--nbi "}},
		"own list of ssl":         {change: ownList, listeners: "ice-ssl ice-wss", want: []string{"--ice-ssl" + allIce + "10.9.0.0/16;"}},
		"TLS with exceptions":     {change: insecure, listeners: "http nats", want: []string{"--nats ", "--http "}},
		"WebSocket as exception":  {change: insecure, listeners: "nats-ws", want: []string{"--nats-ws accepts anonymous events from 10.0.0.0/24; remove --insecure=nats,"}},
		"exceptions with tokens":  {change: insecure, tokens: true, listeners: "http nats nats-ws"},
		"bound to loopback":       {change: func(c *Config) { c.Bind = "127.0.0.1" }, listeners: "ice ice-ssl rmr"},
		"only loopback allowed":   {change: func(c *Config) { c.AllowFrom[0] = netip.MustParsePrefix("127.0.0.1/32") }, listeners: "ice rtg"},
		"omitted by --listeners":  {change: func(c *Config) { c.Listeners = []string{"peer", "http"} }, listeners: "http ice rmr"},
		"suggested Ice rule":      {change: ice("change,subscribe,publish=cert"), listeners: "ice ice-ssl"},
		"Ice rule for changes":    {change: ice("change=none"), listeners: "ice", want: []string{"--ice accepts anonymous subscriptions and events"}},
		"one Ice operation open":  {change: ice("change,subscribe,publish=none; destroy=10.0.0.7/32"), listeners: "ice", want: []string{"--ice accepts anonymous changes from"}},
		"Ice rule outside ranges": {change: func(c *Config) { ownList(c); c.IceAllow = "change,subscribe,publish=127.0.0.0/8,10.9.0.0/16" }, listeners: "ice ice-ssl", want: []string{"--ice-ssl"}},
		"suggested RMR rule":      {change: rmr("*=none"), listeners: "rmr rmr-topics"},
		"one RMR type open":       {change: rmr("*=none; 7=any"), listeners: "rmr", want: []string{"--rmr "}},
		"Ice admin object": {change: func(c *Config) {
			c.IceAdmin = &iceconfig.Admin{Object: iceconfig.Adapter{Name: "Ice.Admin", Endpoints: tcpEndpoint()}}
		}, want: []string{"Ice.Admin.Endpoints accepts"}},
	} {
		c, v := tlsNode(), &fsm.View{}
		if tt.change != nil {
			tt.change(&c)
		}
		if tt.tokens {
			v.Tokens = []fsm.Token{{Name: "root", Role: fsm.RoleCluster}}
		}
		var listeners []string
		for _, l := range strings.Fields(tt.listeners) {
			listeners = append(listeners, l, ":1")
		}
		if got := optionsOf(t, c, listeners...).listenerWarnings(v); !slices.EqualFunc(got, tt.want, strings.HasPrefix) {
			t.Errorf("%s:\ngot  %q\nwant %q", name, got, tt.want)
		}
	}
}

func TestListenerWarningsFollowGrants(t *testing.T) {
	closed, lab := access.Grant{Who: access.Anonymous}, []string{"lab.>"}
	for name, tt := range map[string]struct {
		grants []access.Grant
		want   []string // the end of each warning; that of --rmr always remains
	}{
		"none":                {nil, []string{"floe access grant anonymous", "'*=none'", "floe access grant anonymous"}},
		"anonymous is closed": {[]access.Grant{closed}, []string{"'*=none'"}},
		"a wider range":       {[]access.Grant{{Who: "10.0.0.0/8"}}, []string{"'*=none'"}},
		"ranges elsewhere": {[]access.Grant{closed, {Who: "10.9.0.0/16", Publish: lab}, {Who: "127.0.0.1/32", Publish: lab}},
			[]string{"'*=none'"}},
		"one host manages": {[]access.Grant{closed, {Who: "10.0.0.7/32", Manage: lab}},
			[]string{"away with floe access grant 10.0.0.7/32", "'*=none'"}},
	} {
		grants, err := access.NewTable(tt.grants)
		if err != nil {
			t.Fatal(err)
		}
		o := optionsOf(t, tlsNode(), "ice", ":1", "rmr", ":1", "rmr-topics", ":1")
		got := o.listenerWarnings(&fsm.View{Version: fsm.ProgramVersion, Grants: grants})
		if !slices.EqualFunc(got, tt.want, strings.HasSuffix) {
			t.Errorf("%s:\ngot  %q\nwant %q", name, got, tt.want)
		}
	}
}

func tcpEndpoint() []iceconfig.Endpoint {
	return []iceconfig.Endpoint{{Endpoint: proto.Endpoint{Type: proto.EndpointTCP, Port: 1}}}
}

func TestListenersAlsoClosesEndpointsOfIceProperties(t *testing.T) {
	c := tlsNode()
	c.IceService.Manager.Endpoints = tcpEndpoint()
	for listeners, want := range map[string]int{"peer": 0, "peer ice": 1} {
		c.Listeners = strings.Fields(listeners)
		if got := optionsOf(t, c).addresses("ice"); len(got) != want {
			t.Errorf("--listeners %s: Ice listens at %v", listeners, got)
		}
	}
}

func TestMergeWarningsNamesNodesThatDiffer(t *testing.T) {
	nodes := []api.NodeReport{{ID: "down"}}
	for _, id := range strings.Split("abcdefg", "") {
		nodes = append(nodes, api.NodeReport{ID: id, Answers: true, Findings: findingValues(finding.Of(finding.Advice, "all", "most"))})
	}
	nodes[1].Findings = findingValues(finding.Of(finding.Advice, "all", "one"))
	want := []string{"all", "nodes b, c, d, e, f and 1 more: most", "node a: one"}
	if got := findingTexts(mergeWarnings(nodes)); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
