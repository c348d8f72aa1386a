package server

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"

	"floe/transport/certs"
)

// refusedTLS remembers the clients that the ssl and wss listeners have refused. A linked IceStorm drops its events without
// an error then. A port scanner looks the same, so this is only a warning.
type refusedTLS struct {
	hosts refusedClients
	// listWaivesCertificate is set if floe's flags decide who needs a certificate, and no Ice configuration.
	listWaivesCertificate bool
}

// forCertificate implements the Ice server's Config.BadCertificate.
func (r *refusedTLS) forCertificate(from netip.Addr, err error) {
	why := "the client's certificate is not valid, and the log has the reason; " +
		"give it one from --ice-tls-ca or IceSSL.CAs, with its chain"
	if errors.Is(err, certs.ErrNoCertificate) {
		why = err.Error()
	}
	r.hosts.add(from.String(), why)
}

// forAddress records a client outside the ranges of a listener. The remedy repeats them, because a listener's own list
// replaces the common one.
func (r *refusedTLS) forAddress(from netip.Addr, listener string, ranges []netip.Prefix) {
	var list strings.Builder
	for _, p := range ranges {
		list.WriteString(p.String() + ",")
	}

	remedy := fmt.Sprintf("admit your own with %s=%sADDRESS in --allow-from or Floe.AllowFrom", listener, &list)
	if r.listWaivesCertificate {
		remedy += ", which then needs no certificate; or remove that list, to admit any host that has a certificate"
	}
	r.hosts.add(from.String(), remedy)
}

func (r *refusedTLS) warnings() []string {
	return r.hosts.lines(func(hosts []string, why string) string {
		return fmt.Sprintf("refused Ice connections over TLS from the %s: %s", nameSome("host", hosts), why)
	})
}
