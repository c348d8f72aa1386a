package resolve

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"floe/scripts/floetest/needs"
	"floe/scripts/floetest/virtual"
)

func TestDialUsesTheSystemOnlyIfTheBuiltInResolverFails(t *testing.T) {
	ips := []netip.Addr{netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")}
	const both = "system 192.0.2.1:1 192.0.2.2:1"
	for _, tt := range []struct {
		host   string
		others bool
		want   string
	}{
		{"dns", true, "dns:1"}, {"mdns", true, both}, {"slow", true, both}, {"unknown", true, "system failed"},
		{"mdns", false, "mdns:1"}, {"192.0.2.2", true, "192.0.2.2:1"},
	} {
		virtual.Test(t, func(t *testing.T) {
			var steps []string
			r := resolver{
				hasOtherSources: func() bool { return tt.others },
				builtIn: func(ctx context.Context, _, host string) ([]netip.Addr, error) {
					if host == "dns" {
						return ips, nil
					} else if host == "slow" {
						<-ctx.Done()
					}
					return nil, &net.DNSError{}
				},
				system: func(host string) []netip.Addr {
					steps = append(steps, "system")
					return map[string][]netip.Addr{"mdns": ips, "slow": ips}[host]
				},
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			_, err := r.dial(ctx, func(ctx context.Context, _, address string) (net.Conn, error) {
				if steps = append(steps, address); address == "192.0.2.1:1" {
					<-ctx.Done()
				}
				return nil, ctx.Err()
			}, "tcp", tt.host+":1")
			if err != nil {
				steps = append(steps, "failed")
			}
			if got := strings.Join(steps, " "); got != tt.want {
				t.Errorf("%+v: got %s", tt, got)
			}
		})
	}
}

func TestOtherSourcesAreFoundInNSSwitch(t *testing.T) {
	for text, want := range map[string]bool{
		"": false, "passwd: ldap\nhosts: files [ NOTFOUND=continue ] dns # mdns\r\n": false, "#hosts: mdns": false,
		"passwd: files\nhosts:\tfiles myhostname dns": true,
	} {
		if namesOtherSources(text) != want {
			t.Errorf("%q: want %t", text, want)
		}
	}
}

func TestGetentListsEachAddressOnce(t *testing.T) {
	needs.Tool(t, "getent")
	if got := fmt.Sprint(getent("127.0.0.7")); got != "[127.0.0.7]" {
		t.Errorf("got %s", got)
	}
}
