package cli

import (
	"strings"
	"testing"
)

func TestAddressesGetDefaultPorts(t *testing.T) {
	for _, tt := range []struct{ in, peer, http string }{ // "" means that the value is refused
		{"10.0.0.1", "10.0.0.1:7400", "10.0.0.1:7480"},
		{"a, b.example.:1", "a:7400,b.example.:1", "a:7480,b.example.:1"},
		{"floe-0.floe.default.svc", "floe-0.floe.default.svc:7400", "floe-0.floe.default.svc:7480"},
		{"::1", "[::1]:7400", "[::1]:7480"},
		{"[2001:db8::1]", "[2001:db8::1]:7400", "[2001:db8::1]:7480"},
		{"[::1]:9", "[::1]:9", "[::1]:9"},
		{"fe80::1%eth0", "[fe80::1%eth0]:7400", "[fe80::1%eth0]:7480"},
		{"https://a", "", "https://a:7480"},
		{"http://[::1]:9/", "", "http://[::1]:9"},
		{in: "::1:7400"}, {in: "7480"}, {in: "10.0.0"}, {in: "a:"}, {in: ":1"}, {in: "a,"}, {in: "a b"}, {in: "[a]"}, {in: "[::1"},
		{in: "a:0"}, {in: "http://"}, {in: "http://a/v1"}, {in: "nats://a"},
	} {
		for want, v := range map[*string]*value{&tt.peer: newAddresses(""), &tt.http: newNodes("")} {
			if err := v.Set(tt.in); v.text != *want || (err != nil) != (*want == "") {
				t.Errorf("Set(%q) = %v with value %q, want %q", tt.in, err, v.text, *want)
			}
		}
	}
}

func FuzzAddressesAreStable(f *testing.F) {
	for _, seed := range []string{"a", "::1", "[::1]:1,b", "https://a/"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		for _, v := range []*value{newAddresses(""), newNodes("")} {
			if v.Set(text) != nil {
				continue
			}
			if once := v.text; v.Set(once) != nil || v.text != once {
				t.Errorf("%q becomes %q, which is refused or becomes %q", text, once, v.text)
			}
		}
	})
}

func TestInsecureAcceptsBooleans(t *testing.T) {
	for in, want := range map[string]string{"true": "peer,http", "1": "peer,http", "false": "", "peer, nats": "peer,nats"} {
		if v := newInsecure(); v.Set(in) != nil || v.text != want {
			t.Errorf("--insecure=%s is %q, want %q", in, v.text, want)
		}
	}
}

func TestRepeatedListFlagsAddUp(t *testing.T) {
	for _, c := range []struct{ flag, values, want string }{
		{"join", "a b,c a:7400", "a:7400,b:7400,c:7400"},
		{"listeners", "peer http", "peer,http"},
		{"allow-host", "a b", "a,b"},
		{"allow-from", "nbi=10.0.0.7 10.1.0.0/16", "nbi=10.0.0.7;10.1.0.0/16"},
		{"ice-allow", "change=none read=any", "change=none;read=any"},
		{"rmr-allow", "5=none 6=any", "5=none;6=any"},
		{"ice-config", "a b", "a,b"},
		{"insecure", "true nats", "peer,http,nats"},
		{"insecure", "peer false http", "http"},
		{"ice", ":1 :2", ":1,:2"},
		{"ice", ":0,:0", ":0,:0"},
		{"ice", ":1 off", "off"},
		{"http", ":1 :2", ":2"},
	} {
		flags := newStartFlags()
		for _, text := range strings.Fields(c.values) {
			if err := flags.Set(c.flag, text); err != nil {
				t.Fatal(err)
			}
		}
		if got := flags.Lookup(c.flag).Value.String(); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}
