package client_test

import (
	"bytes"
	"context"
	"encoding/base64"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"reflect"
	"sync"
	"sync/atomic"
	"testing"

	"floe/scripts/floetest/memnet"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

const secret = "floe-secret"

// tappedClient returns a client, and a flag that is set once the secret is readable on a connection.
func tappedClient(t *testing.T, config client.Config) (*client.Client, *atomic.Bool) {
	c, exposed := client.New(config), new(atomic.Bool)
	t.Cleanup(c.Close)
	c.SetDial(func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := memnet.For(t).DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return tappedConn{conn, exposed}, nil
	})
	return c, exposed
}

type tappedConn struct {
	net.Conn
	exposed *atomic.Bool
}

func (c tappedConn) Write(b []byte) (int, error) {
	asKey := base64.StdEncoding.AppendEncode(nil, []byte(secret))
	if bytes.Contains(b, []byte(secret)) || bytes.Contains(b, asKey) {
		c.exposed.Store(true)
	}
	return c.Conn.Write(b)
}

func serveWithTLS(t *testing.T, l net.Listener, f http.HandlerFunc) *httptest.Server {
	s := &httptest.Server{Listener: l, Config: &http.Server{Handler: f, ErrorLog: log.New(io.Discard, "", 0)}}
	s.StartTLS()
	t.Cleanup(s.Close)
	return s
}

// serveEveryPath is like serve, but f also gets the health checks.
func serveEveryPath(t *testing.T, f http.HandlerFunc) string {
	return memnet.ServeHTTP(t, f).Listener.Addr().String()
}

func redirectTo(origin string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, origin+r.URL.RequestURI(), http.StatusTemporaryRedirect)
	}
}

func TestNoCallSendsItsTokenInPlaintextToAServerThatExpectsTLS(t *testing.T) {
	node := func(t *testing.T) string {
		return serveWithTLS(t, memnet.Listen(t), answerAnything).Listener.Addr().String()
	}
	for _, test := range []struct {
		name      string
		addresses func(*testing.T) []string
		wayOn     string
	}{
		{"node", func(t *testing.T) []string { return []string{node(t)} }, "it speaks TLS; give --tls-ca"},
		{"scheme", func(t *testing.T) []string { return []string{"http://" + node(t)} }, "write https:// before the address"},
		{"several", func(t *testing.T) []string { return []string{refused(t), node(t), node(t)} }, "give --tls-ca"},
		{"nginx with TLS", func(t *testing.T) []string {
			return []string{serveEveryPath(t, respond(400, "The plain HTTP request was sent to HTTPS port"))}
		}, "give --tls-ca"},
		{"proxy that redirects to TLS", func(t *testing.T) []string {
			return []string{serveEveryPath(t, redirectTo("https://"+node(t)))}
		}, "it redirects to TLS; give the address https://"},
		{"proxy that redirects all but its health check", func(t *testing.T) []string {
			proxy := http.NewServeMux()
			proxy.Handle("/healthz", respond(200, "ok"))
			proxy.Handle("/", redirectTo("https://"+node(t)))
			return []string{serveEveryPath(t, proxy.ServeHTTP)}
		}, "it redirects to TLS; give the address https://"},
		{"metrics port", func(t *testing.T) []string {
			return []string{serveEveryPath(t, func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Floe-TLS", "true")
				answerAnything(w, r)
			})}
		}, "give the node's HTTP port"},
		{"proxy that cannot reach its node", func(t *testing.T) []string {
			return []string{serveEveryPath(t, respond(502, ""))}
		}, "a proxy answered 502"},
	} {
		memnet.Run(t, test.name, func(t *testing.T) {
			addresses := test.addresses(t)
			c, exposed := tappedClient(t, client.Config{Token: secret, Addresses: addresses})
			for method := range reflect.TypeFor[*client.Client]().Methods() {
				if method.Type.NumIn() < 2 || method.Type.In(1) != reflect.TypeFor[context.Context]() {
					continue
				}
				callWithAnyArguments(t.Context(), reflect.ValueOf(c).Method(method.Index))
				if exposed.Swap(false) {
					t.Errorf("%s has sent the token", method.Name)
				}
			}

			_, err := c.Create(t.Context(), "A")
			wantKind(t, err, api.Unreachable, test.wayOn)

			anonymous, exposed := tappedClient(t, client.Config{Addresses: addresses})
			if _, err := anonymous.Join(t.Context(), []string{"n1"}, secret); err == nil || exposed.Load() {
				t.Errorf("Join = %v, and has sent the join token: %t", err, exposed.Load())
			}
			if _, err := anonymous.ChangeKeys(t.Context(), api.KeyChange{Key: []byte(secret)}); err == nil || exposed.Load() {
				t.Errorf("a change of keys = %v, and has sent the key: %t", err, exposed.Load())
			}
		})
	}
}

func TestRedirectFromTLSToPlaintextIsNotFollowedWithAToken(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		proxy := serveWithTLS(t, memnet.Listen(t), redirectTo("http://"+serve(t, answerAnything)))
		trusting := proxy.Client().Transport.(*http.Transport).TLSClientConfig
		c, exposed := tappedClient(t, client.Config{Token: secret, Addresses: []string{proxy.URL}, TLS: trusting})

		_, err := c.Topics(t.Context())
		wantKind(t, err, api.Unreachable, "which would expose the token")
		if exposed.Load() {
			t.Error("the token was sent in plaintext")
		}
	})
}

func TestPlaintextRedirectTakesNoTokenToANodeWithTLS(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		node := &watchedListener{Listener: memnet.Listen(t)}
		serveWithTLS(t, node, answerAnything)
		c, _ := tappedClient(t, client.Config{Token: secret, Addresses: []string{serve(t, redirectTo("http://"+node.Addr().String()))}})

		_, err := c.Topics(t.Context())
		wantKind(t, err, api.Unreachable, "it speaks TLS")
		if node.gotToken.Load() {
			t.Error("the node got the token in plaintext")
		}
	})
}

// watchedListener is a listener that notes whether the token arrives in plaintext.
type watchedListener struct {
	net.Listener
	gotToken atomic.Bool
}

func (l *watchedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return watchedConn{conn, &l.gotToken}, nil
}

type watchedConn struct {
	net.Conn
	gotToken *atomic.Bool
}

func (c watchedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if bytes.Contains(b[:n], []byte(secret)) {
		c.gotToken.Store(true)
	}
	return n, err
}

func TestPlaintextServerGetsTheTokenAfterOneCheck(t *testing.T) {
	for name, health := range map[string]http.HandlerFunc{
		"node":                       respond(404, ""),
		"proxy that hides the path":  respond(403, ""),
		"proxy that wants the token": respond(401, ""),
		"proxy that adds www":        redirectTo("http://www.invalid"),
		"proxy with a login page":    redirectTo("https://login.invalid/start"),
	} {
		memnet.Run(t, name, func(t *testing.T) {
			var without, with atomic.Int64
			address := serveEveryPath(t, func(w http.ResponseWriter, r *http.Request) {
				if r.Header.Get("Authorization") != "Bearer "+secret {
					without.Add(1)
					health(w, r)
					return
				}
				with.Add(1)
				answerAnything(w, r)
			})
			c, _ := tappedClient(t, client.Config{Token: secret, Addresses: []string{address}})

			var calls sync.WaitGroup
			for range 8 {
				calls.Go(func() {
					if _, err := c.Topics(t.Context()); err != nil {
						t.Error(err)
					}
				})
			}
			calls.Wait()
			if without.Load() != 1 || with.Load() != 8 {
				t.Errorf("%d requests without the token and %d with it, want 1 and 8", without.Load(), with.Load())
			}
		})
	}
}

func TestNodeThatReturnsWithTLSGetsNoMoreTokens(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		plain := memnet.ServeHTTP(t, http.HandlerFunc(answerAnything))
		address := plain.Listener.Addr().String()
		c, exposed := tappedClient(t, client.Config{Token: secret, Addresses: []string{address}})
		_, err := c.Topics(t.Context())
		mustSucceed(t, err)

		plain.Close()
		_, err = c.Topics(t.Context())
		wantKind(t, err, api.Unreachable, address)

		serveWithTLS(t, memnet.ListenAt(t, address), answerAnything)
		exposed.Store(false)
		_, err = c.Topics(t.Context())
		wantKind(t, err, api.Unreachable, "it speaks TLS")
		if exposed.Load() {
			t.Error("the token was sent in plaintext")
		}
	})
}

func TestProxyThatForwardsOnlyTheAPIGetsTheToken(t *testing.T) {
	for name, test := range map[string]struct {
		other       http.HandlerFunc
		checkPasses bool // a change begins with a health check
	}{
		"closes other requests": {other: func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }},
		"other program is down": {other: respond(502, "")},
		"health from the metrics port": {checkPasses: true, other: func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Floe-TLS", "true")
		}},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			proxy := http.NewServeMux()
			proxy.Handle("/", test.other)
			proxy.Handle("/v1/", requireToken(respond(401, "")))
			c, _ := tappedClient(t, client.Config{Token: secret, Addresses: []string{serveEveryPath(t, proxy.ServeHTTP)}})

			_, err := c.Topics(t.Context())
			mustSucceed(t, err)
			if test.checkPasses {
				_, err = c.Create(t.Context(), "A")
				mustSucceed(t, err)
			}
		})
	}
}

// requireToken passes the requests that lack the token to refuse.
func requireToken(refuse http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer "+secret {
			refuse(w, r)
			return
		}
		answerAnything(w, r)
	}
}

func TestReadySendsItsTokenOnlyToAProxyThatAsksForIt(t *testing.T) {
	loginPage := func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/login" {
			http.Redirect(w, r, "/login", http.StatusFound)
		}
	}
	for name, test := range map[string]struct {
		withoutToken http.HandlerFunc
		sendsToken   bool
	}{
		"node":         {respond(200, "ready"), false},
		"unauthorized": {respond(401, ""), true},
		"forbidden":    {respond(403, ""), true},
		"login page":   {loginPage, true},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			address := serveEveryPath(t, requireToken(test.withoutToken))
			c, sent := tappedClient(t, client.Config{Token: secret, Addresses: []string{address}})

			mustSucceed(t, c.Ready(t.Context()))
			if sent.Load() != test.sendsToken {
				t.Errorf("sent the token: %t", sent.Load())
			}
		})
	}
}

func TestRedirectsThatExposeNoTokenAreFollowedUpToALimit(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		node := serveWithTLS(t, memnet.Listen(t), answerAnything)
		trusting := node.Client().Transport.(*http.Transport).TLSClientConfig
		topicsVia := func(token string, proxy http.HandlerFunc) error {
			address := serveWithTLS(t, memnet.Listen(t), proxy).URL
			c, _ := tappedClient(t, client.Config{Token: token, Addresses: []string{address}, TLS: trusting})
			_, err := c.Topics(t.Context())
			return err
		}

		mustSucceed(t, topicsVia(secret, redirectTo(node.URL)))
		mustSucceed(t, topicsVia("", redirectTo("http://"+serve(t, answerAnything))))
		wantKind(t, topicsVia(secret, redirectTo("")), api.Unreachable, "stopped after 10 redirects")
	})
}

func TestOnlyASecretInPlaintextCausesACheck(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		node := func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/v1/" {
				t.Error("the client has checked for plaintext")
			}
			answerAnything(w, r)
		}
		withTLS := serveWithTLS(t, memnet.Listen(t), node)
		trusting := withTLS.Client().Transport.(*http.Transport).TLSClientConfig

		for _, config := range []client.Config{
			{Addresses: []string{serveEveryPath(t, node)}},
			{Addresses: []string{withTLS.URL}, TLS: trusting, Token: secret},
		} {
			c, _ := tappedClient(t, config)
			_, err := c.Join(t.Context(), []string{"n1"}, "")
			mustSucceed(t, err)
		}
	})
}
