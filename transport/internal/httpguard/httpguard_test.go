package httpguard

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/iotest"
)

type listenerAt struct {
	net.Listener
	ip string
}

func (l listenerAt) Addr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(l.ip)} }

func TestCheckHost(t *testing.T) {
	passes := func(listener, host string, allowed ...string) bool {
		r := httptest.NewRequestWithContext(ListenerContext(listenerAt{ip: listener}), "GET", "/", nil)
		r.Host = host
		return CheckHost(r, allowed) == nil
	}
	for host, want := range map[string]bool{
		"": true, "127.0.0.1:7480": true, "[::1]:7480": true, "[::1]": true, "LocalHost.:1": true, "FLOE.test": true,
		"floe.LocalHost:7480": true, "floe.localhost.": true, "notlocalhost": false,
		"other.test:7480": false, "localhost.other.test": false, "127.0.0.1.other.test": false, "a.floe.test": false, ".": false,
	} {
		if passes("127.0.0.2", host, "", "floe.test.") != want || passes("::1", host, "floe.test") != want {
			t.Errorf("%q on loopback: want %v", host, want)
		}
		if !passes("0.0.0.0", host) || !passes("::1", host, "*") {
			t.Errorf("%q is refused where every name is allowed", host)
		}
	}
}

func TestCheckHostGuardsAWildcardListenerOnlyAtLocalhost(t *testing.T) {
	for dialed, guarded := range map[string]bool{
		"127.0.0.1": true, "::ffff:127.0.0.1": true, "::1": true, "127.0.1.1": false, "10.0.0.1": false,
	} {
		ctx := context.WithValue(ListenerContext(listenerAt{ip: "::"}), http.LocalAddrContextKey, listenerAt{ip: dialed}.Addr())
		r := httptest.NewRequestWithContext(ctx, "GET", "http://other.test/", nil)
		if err := CheckHost(r, nil); (err != nil) != guarded {
			t.Errorf("at %s: %v", dialed, err)
		}
		if err := CheckHost(r, []string{"other.test"}); err != nil {
			t.Errorf("an allowed name at %s: %v", dialed, err)
		}
	}
}

func TestCheckPageAdmitsLoopbackAndAllowedHosts(t *testing.T) {
	for origin, admitted := range map[string]bool{
		"http://localhost:5173": true, "https://App.LocalHost": true, "http://127.0.0.2": true, "http://[::1]:80": true,
		"https://Floe.test.:8443": true, "http://10.0.0.1": true, "http://0.0.0.0:8000": true,
		"http://10.0.0.2": false, "http://localhost.other.test": false, "http://127.0.0.1.other.test": false,
		"http://a.floe.test": false, "http://notlocalhost": false, "null": false, "file://": false, "": false, "http://%": false,
	} {
		err := CheckPage(origin, []string{"", "floe.test", "10.0.0.1"})
		if (err == nil) != admitted || err != nil && !strings.Contains(err.Error(), "--allow-host") {
			t.Errorf("%q: %v", origin, err)
		}
		if err := CheckPage(origin, []string{"*"}); err != nil {
			t.Errorf("%q where every name is allowed: %v", origin, err)
		}
	}
}

func TestReadWithAndWithoutLength(t *testing.T) {
	for _, n := range []int{1, 1000, largeBody / 6} {
		want := strings.Repeat("0123456", n)
		for _, limit := range []int{len(want), len(want) - 1} {
			for _, body := range []io.Reader{strings.NewReader(want), iotest.HalfReader(strings.NewReader(want))} {
				var got strings.Builder
				err := Read(&got, httptest.NewRequest("POST", "/", body), int64(limit))
				if (err == nil) != (limit == len(want)) || err == nil && got.String() != want {
					t.Errorf("%T of %d bytes, limit %d: got %d, %v", body, len(want), limit, got.Len(), err)
				}
			}
		}
	}
}

// decodedShape measures the next value with the standard decoder.
func decodedShape(d *json.Decoder) (s Shape) {
	first, _ := d.Token()
	if _, nested := first.(json.Delim); !nested {
		return s
	}
	for ; d.More(); s.Fields++ {
		if first == json.Delim('{') {
			_, _ = d.Token()
		}
		inner := decodedShape(d)
		s.Items, s.Depth = max(s.Items, inner.Items), max(s.Depth, inner.Depth)
		s.OuterItems = max(s.OuterItems, inner.Fields)
	}
	_, _ = d.Token()
	return Shape{max(s.Items, s.Fields, 1), max(s.OuterItems, s.Fields, 1), max(s.Fields, 1), s.Depth + 1}
}

func FuzzShape(f *testing.F) {
	f.Add(`{"a,\"[":[1,{},"\\",[2,3]],"b":null}`)
	f.Add(`],"\`)
	f.Fuzz(func(t *testing.T, text string) {
		got := ShapeOf([]byte(text))
		if !json.Valid([]byte(text)) {
			return
		}
		d := json.NewDecoder(strings.NewReader(text))
		d.UseNumber()
		if want := decodedShape(d); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}
