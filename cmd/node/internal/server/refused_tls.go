package server

import (
	"errors"
	"fmt"
	"net/netip"
	"sync/atomic"
	"time"

	"floe/transport/certs"
)

// refusedTLS remembers the last client that an ssl or wss listener has refused. A linked IceStorm drops its events without
// an error then. A port scanner looks the same, so this is only a warning.
type refusedTLS struct {
	last atomic.Pointer[tlsRefusal]
}

type tlsRefusal struct {
	from netip.Addr
	why  string
	at   time.Time
}

// forCertificate implements the Ice server's Config.BadCertificate.
func (r *refusedTLS) forCertificate(from netip.Addr, err error) {
	why := "its certificate, with its chain, is no valid client certificate from the trusted CAs; the log has the reason"
	if errors.Is(err, certs.ErrNoCertificate) {
		why = err.Error()
	}
	r.last.Store(&tlsRefusal{from, why, time.Now()})
}

func (r *refusedTLS) forAddress(from netip.Addr) {
	r.last.Store(&tlsRefusal{from, "add it to --allow-from or Floe.AllowFrom, if it is one of yours", time.Now()})
}

func (r *refusedTLS) warnings() []string {
	last := r.last.Load()
	if last == nil || time.Since(last.at) >= lossReport {
		return nil
	}
	return []string{fmt.Sprintf("refused an Ice connection over TLS from %s: %s", last.from, last.why)}
}
