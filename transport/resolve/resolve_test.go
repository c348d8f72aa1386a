package resolve

import (
	"context"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"floe/scripts/floetest/needs"
	"floe/scripts/floetest/virtual"
)

func TestDialAsksTheSourcesInTheirOrder(t *testing.T) {
	ips := []netip.Addr{netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")}
	const both = "system 192.0.2.1:1 192.0.2.2:1"
	before, after := sources{beforeDNS: "system"}, sources{afterDNS: "system"}
	for _, tt := range []struct {
		host   string
		others sources
		want   string
	}{
		{"dns", after, "192.0.2.3:1"}, {"mdns", after, both}, {"slow", after, both}, {"unknown", after, "system failed"},
		{"dns", before, "system 192.0.2.3:1"}, {"unknown", before, "system failed"},
		{"everywhere", before, both}, {"everywhere", after, "192.0.2.3:1"},
		{"mdns", sources{}, "mdns:1"}, {"192.0.2.2", before, "192.0.2.2:1"},
	} {
		virtual.Test(t, func(t *testing.T) {
			var steps []string
			r := resolver{
				otherSources: func() sources { return tt.others },
				builtIn: func(ctx context.Context, _, host string) ([]netip.Addr, error) {
					if host == "dns" || host == "everywhere" {
						return []netip.Addr{netip.MustParseAddr("::ffff:192.0.2.3")}, nil
					} else if host == "slow" {
						<-ctx.Done()
					}
					return nil, &net.DNSError{}
				},
				system: func(sources, host string) []netip.Addr {
					steps = append(steps, sources)
					return map[string][]netip.Addr{"mdns": ips, "slow": ips, "everywhere": ips}[host]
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

func TestDialDoesNotWaitForASilentIPVersion(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		want, _ := net.Pipe()
		dial := dialFunc(func(ctx context.Context, _, address string) (net.Conn, error) {
			if address == "127.0.0.1:1" {
				return want, nil
			}
			<-ctx.Done()
			return nil, ctx.Err()
		})
		start := time.Now()
		got, err := dial.bothVersions(t.Context(), "tcp", []netip.Addr{netip.IPv6Loopback(), netip.MustParseAddr("127.0.0.1")}, "1")
		if took := time.Since(start); got != want || took != fallbackDelay {
			t.Errorf("got %v, %v after %s", got, err, took)
		}
	})
}

func TestOtherSourcesAreFoundInNSSwitch(t *testing.T) {
	for text, want := range map[string]sources{
		"": {}, "passwd: ldap\nhosts: files [ NOTFOUND=continue ] dns # mdns\r\n": {}, "#hosts: mdns": {}, "hosts:": {},
		"passwd: files\nhosts:\tfiles myhostname dns":              {beforeDNS: "files myhostname"},
		"hosts: files resolve":                                     {beforeDNS: "files resolve"},
		"hosts: mdns [NOTFOUND=return] dns [!UNAVAIL=return] ldap": {"mdns [NOTFOUND=return]", "ldap"},
	} {
		if got := parseSources(text); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func TestGetentListsEachAddressOnce(t *testing.T) {
	needs.Tool(t, "getent")
	if got := fmt.Sprint(getent("files", "127.0.0.7")); got != "[127.0.0.7]" || len(running) > 0 {
		t.Errorf("got %s, with %d runs left over", got, len(running))
	}
}

// onMachine makes the system know the name "mdns". A lookup of "slow" never ends.
func onMachine(t *testing.T) {
	others, builtIn, system := machine.otherSources, machine.builtIn, machine.system
	t.Cleanup(func() { machine.otherSources, machine.builtIn, machine.system = others, builtIn, system })
	machine.otherSources = func() sources { return sources{afterDNS: "mdns"} }
	machine.builtIn = func(ctx context.Context, _, host string) ([]netip.Addr, error) {
		if host == "slow" {
			<-ctx.Done()
		}
		return nil, &net.DNSError{}
	}
	machine.system = func(_, host string) []netip.Addr {
		return map[string][]netip.Addr{"mdns": {netip.IPv6Loopback(), netip.MustParseAddr("127.0.0.1")}}[host]
	}
}

func TestAddressAndHTTPClientUseTheSystemsNames(t *testing.T) {
	onMachine(t)
	for given, want := range map[string]string{"mdns:1": "127.0.0.1:1", "unknown:1": "unknown:1", ":1": ":1", "mdns": "mdns"} {
		if got := Address(t.Context(), given); got != want {
			t.Errorf("Address(%q) = %q, want %q", given, got, want)
		}
	}
	if got, err := Host(t.Context(), "mdns"); err != nil || fmt.Sprint(got) != "[::1 127.0.0.1]" {
		t.Errorf("Host = %v, %v", got, err)
	}
	machine.system = func(_, _ string) []netip.Addr { return []netip.Addr{netip.MustParseAddr("127.0.0.1")} }
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	client := HTTPClient()
	client.Transport.(*http.Transport).Proxy = nil
	response, err := client.Get(strings.Replace(server.URL, "127.0.0.1", "mdns", 1))
	if err != nil {
		t.Fatal(err)
	}
	response.Body.Close()
	conn, err := new(Dialer).DialContext(t.Context(), "tcp", strings.Replace(server.URL, "http://127.0.0.1", "mdns", 1))
	if err != nil {
		t.Fatal("without a deadline:", err)
	}
	conn.Close()
	refuse := func(context.Context, string, string) (net.Conn, error) { return nil, net.ErrClosed }
	if _, err := machine.dial(t.Context(), refuse, "tcp", "mdns:1"); err != net.ErrClosed {
		t.Errorf("if every address fails: %v", err)
	}
}

func TestDialersTimeoutIncludesTheLookup(t *testing.T) {
	onMachine(t)
	virtual.Test(t, func(t *testing.T) {
		start := time.Now()
		_, err := (&Dialer{Timeout: time.Second}).DialContext(t.Context(), "tcp", "slow:1")
		if took := time.Since(start); err == nil || took != time.Second {
			t.Errorf("got %v after %s", err, took)
		}
	})
}

func TestNoPackageResolvesNamesOnItsOwn(t *testing.T) {
	direct := regexp.MustCompile(`net\.Dialer(\)|\{.*\}\))\.Dial|(var \w+|:=) &?net\.Dialer|(net|tls)\.Dial(Timeout)?\("(tcp|udp)|` +
		`net\.(Lookup(Host|IP)|DefaultResolver)|http\.(DefaultClient|DefaultTransport|Get\(|Post\()`)
	tree := os.DirFS("../..")
	for _, top := range []string{"cluster", "cmd", "transport"} {
		err := fs.WalkDir(tree, top, func(path string, _ fs.DirEntry, err error) error {
			if !strings.HasSuffix(path, ".go") || strings.Contains(path, "test") || strings.HasPrefix(path, "transport/resolve/") {
				return err
			}
			text, err := fs.ReadFile(tree, path)
			for line := range strings.Lines(string(text)) {
				// The expression is too slow for every line.
				if slices.ContainsFunc([]string{"net.", "tls.", "http."}, func(p string) bool { return strings.Contains(line, p) }) &&
					direct.MatchString(line) {
					t.Errorf("%s: use package resolve, which also knows the system's names: %s", path, line)
				}
			}
			return err
		})
		if err != nil {
			t.Error(err)
		}
	}
}
