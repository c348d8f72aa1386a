package server

import (
	"maps"
	"net/netip"
	"sync"
	"time"
)

// redirectEvery is how often a publisher that keeps coming back is made to fail over.
const redirectEvery = 10 * time.Second

// redirect is failOver for an inline request, and reports whether the client will retry.
//
// Such requests are events, which keep coming. failOver would therefore lock out a client whose only endpoint is this server,
// with all its other calls. So redirect refuses only the connection of the retry, and serves a client that comes back.
func (c *conn) redirect(reason error) bool {
	if c.closing.Load() {
		return true
	}
	if added := c.listener.server.redirects.add(c); !added {
		return false
	}
	c.listener.gate.Warn("client sent to another node", "peer", c.peer, "reason", reason)
	c.close()
	return true
}

// AdmitRetry marks the connection of an inline request as one with requests that must not fail when another makes the client
// fail over. A refused retry would fail them all if this server is the client's only endpoint. So the retry is admitted, and
// made to fail over once more: Ice repeats a request after two graceful closes, and selects an endpoint each time.
func (r *Request) AdmitRetry() {
	if r.conn != nil { // a datagram has none
		r.conn.admitsRetry = true
	}
}

// redirects tracks the hosts whose connections were redirected.
type redirects struct {
	mu    sync.Mutex
	hosts map[netip.Addr]*redirectedHost
}

type redirectedHost struct {
	first, last  time.Time // of its redirects
	retries      int       // connections that are still to be refused
	secondCloses int       // connections that are still to be redirected although they may have come back; see AdmitRetry
}

// add records a redirect of c, unless c may belong to a client that has come back and is to be served.
func (r *redirects) add(c *conn) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(r.hosts, func(_ netip.Addr, h *redirectedHost) bool { return now.Sub(h.first) >= redirectEvery })
	if r.hosts == nil {
		r.hosts = map[netip.Addr]*redirectedHost{}
	}
	h := r.hosts[c.addr]
	if h == nil {
		h = &redirectedHost{first: now}
		r.hosts[c.addr] = h
	} else if !c.opened.Before(h.first) {
		return h.takeSecondClose()
	}

	h.last = now
	if c.admitsRetry {
		h.secondCloses++
	} else {
		h.retries++
	}
	return true
}

func (h *redirectedHost) takeSecondClose() bool {
	if h.secondCloses == 0 {
		return false
	}
	h.secondCloses--
	return true
}

// takeRetry reports whether a new connection from addr counts as the retry after a redirect.
func (r *redirects) takeRetry(addr netip.Addr) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := r.hosts[addr]
	if h == nil || h.retries == 0 || time.Since(h.last) >= divertFor {
		return false
	}
	h.retries--
	return true
}
