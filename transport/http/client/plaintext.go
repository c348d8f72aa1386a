package client

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"

	"floe/transport/http/api"
)

// maxRedirects is net/http's default.
const maxRedirects = 10

// checkPath is where the client checks for plaintext. A proxy routes it with the API, which it may not do with /healthz.
// It is no endpoint, so a node responds with 404 and records no denial.
const checkPath = "/v1/"

// plaintextHosts remembers which hosts have shown that they serve HTTP without TLS. A node with TLS refuses a plaintext
// request too, but only after the token has crossed the network.
type plaintextHosts struct {
	byHost sync.Map // of *plaintextHost
}

type plaintextHost struct {
	confirmed atomic.Bool
	checking  chan struct{} // full during a check, so that concurrent calls share one
}

func (p *plaintextHosts) get(host string) *plaintextHost {
	h, known := p.byHost.Load(host)
	if !known {
		h, _ = p.byHost.LoadOrStore(host, &plaintextHost{checking: make(chan struct{}, 1)})
	}
	return h.(*plaintextHost)
}

func (p *plaintextHosts) forget(host string) { p.get(host).confirmed.Store(false) }

// addToken adds the token to a request. It fails if that, or a secret in the body of r, would go in plaintext to a server
// that expects TLS.
func (c *Client) addToken(address string, r request, req *http.Request) error {
	if c.config.Token == "" && !hasSecret(r.body) {
		return nil
	}
	if err := c.checkScheme(address, req); err != nil {
		return err
	}

	if c.config.Token != "" {
		req.Header.Set("Authorization", "Bearer "+c.config.Token)
	}
	return nil
}

// hasSecret reports whether the body of a request has a join token or a gossip key.
func hasSecret(body any) bool {
	switch b := body.(type) {
	case api.Join:
		return b.Token != ""
	case api.KeyChange:
		return true
	}
	return false
}

// checkRedirect protects the token after a redirect. net/http passes it on to any port and scheme of the same host.
func (c *Client) checkRedirect(req *http.Request, via []*http.Request) error {
	previous, target := via[len(via)-1].URL, origin(req.URL)
	switch {
	case len(via) >= maxRedirects:
		return fmt.Errorf("stopped after %d redirects", maxRedirects)
	case req.Header.Get("Authorization") == "":
		return nil
	case previous.Scheme == "https" && req.URL.Scheme != "https":
		return unreachable(previous.Host, "it redirects to "+target+", which would expose the token; "+
			"correct the redirect, or give that address if you mean to use plaintext")
	}
	return c.checkScheme(target, req)
}

func origin(u *url.URL) string { return u.Scheme + "://" + u.Host }

// checkScheme returns nil if req uses TLS, or goes to a host that serves plaintext.
func (c *Client) checkScheme(address string, req *http.Request) error {
	if req.URL.Scheme == "https" {
		return nil
	}
	host := c.plaintext.get(req.URL.Host)
	if host.confirmed.Load() {
		return nil
	}

	select {
	case host.checking <- struct{}{}:
		defer func() { <-host.checking }()
	case <-req.Context().Done():
		return c.noResponse(address, request{}, req.URL, req.Context().Err())
	}
	if host.confirmed.Load() {
		return nil
	}

	err := c.tryPlaintext(address, req)
	host.confirmed.Store(err == nil)
	return err
}

// tryPlaintext sends a request without the token to the host of req, and follows no redirect. It need not succeed:
// a reverse proxy that hides the path, or wants credentials for it, has still accepted plaintext.
func (c *Client) tryPlaintext(address string, req *http.Request) error {
	check, err := http.NewRequestWithContext(req.Context(), http.MethodGet, origin(req.URL)+checkPath, nil)
	if err != nil {
		return err
	}
	response, err := c.http.Transport.RoundTrip(check)
	if err != nil {
		return c.noResponse(address, request{}, check.URL, err)
	}
	defer response.Body.Close()

	if response.StatusCode == http.StatusBadRequest || isProxyFailure(response.StatusCode) {
		return responseError(address, request{}, response)
	}
	_, _ = io.CopyN(io.Discard, response.Body, 4096) // a connection is reused only after its response is read

	if to, err := response.Location(); err == nil && to.Scheme == "https" && to.Path == check.URL.Path { // not a login page
		return unreachable(address, "it redirects to TLS; give the address "+origin(to))
	}
	if response.Header.Get("Floe-TLS") == "true" {
		return unreachable(address, "it is the --metrics port of a node with TLS; give the node's HTTP port, and --tls-ca")
	}
	return nil
}
