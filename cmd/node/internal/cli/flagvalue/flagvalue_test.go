package flagvalue

import (
	"fmt"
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
		for want, v := range map[*string]*Checked{&tt.peer: PeerAddresses(""), &tt.http: HTTPAddresses("")} {
			if err := v.Set(tt.in); v.Text != *want || (err != nil) != (*want == "") {
				t.Errorf("Set(%q) = %v with value %q, want %q", tt.in, err, v.Text, *want)
			}
		}
	}
}

func FuzzAddressesAreStable(f *testing.F) {
	for _, seed := range []string{"a", "::1", "[::1]:1,b", "https://a/"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		for _, v := range []*Checked{PeerAddresses(""), HTTPAddresses("")} {
			if v.Set(text) != nil {
				continue
			}
			if once := v.Text; v.Set(once) != nil || v.Text != once {
				t.Errorf("%q becomes %q, which is refused or becomes %q", text, once, v.Text)
			}
		}
	})
}

func TestInsecureAcceptsBooleans(t *testing.T) {
	for in, want := range map[string]string{"true": "peer,http", "1": "peer,http", "false": "", "peer, nats": "peer,nats"} {
		if v := Insecure(); v.Set(in) != nil || v.Text != want {
			t.Errorf("--insecure=%s is %q, want %q", in, v.Text, want)
		}
	}
}

func TestParseSizeAcceptsUnits(t *testing.T) {
	for text, want := range map[string]int64{"1": 1, "70000": 70000, "64KiB": 65536, "1MiB": 1 << 20, "2 GiB": 2 << 30, "1MB": 1000000, "7B": 7, "1.5GiB": 3 << 29, "256Mi": 256 << 20, "+5": 5} {
		if got, err := ParseSize(text); err != nil || got != want {
			t.Errorf("%s: got %d, %v, want %d", text, got, err, want)
		}
	}
	for _, bad := range []string{"", "0", "-1", "1,5MiB", "MiB", "99999999999999999999", "9999999GiB", "x"} {
		if got, err := ParseSize(bad); err == nil {
			t.Errorf("%q: got %d", bad, got)
		}
	}
}

func TestSizeFlagEnforcesMinimum(t *testing.T) {
	for text, ok := range map[string]bool{"1023": false, "1KiB": true, "1B": false, "1 MiB": true} {
		if _, err := Size("1MiB", 1<<10).Check(text); (err == nil) != ok {
			t.Errorf("%s: %v", text, err)
		}
	}
	if _, err := Size("1MiB", 1).Check("1"); err != nil {
		t.Error(err)
	}
}

func TestParsePrefixesAcceptsRangesAndAddresses(t *testing.T) {
	if got, err := ParsePrefixes("10.1.2.3/16, 192.168.1.7"); err != nil || fmt.Sprint(got) != "[10.1.0.0/16 192.168.1.7/32]" {
		t.Errorf("got %v, %v", got, err)
	}
	for _, bad := range []string{"10.0.0.0/33", "x", "10.0.0.0/8,", "10.0.0"} {
		if _, err := ParsePrefixes(bad); err == nil {
			t.Errorf("%q was accepted, want an error", bad)
		}
	}
}
