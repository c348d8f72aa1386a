package http

import (
	"net"
	"net/http"
	"net/netip"

	"floe/transport/certs"
	"floe/transport/internal/auth"
)

// isOwnInspection reports whether a request only reads about this node, and comes from the node's machine with the node's
// current certificate. Such a caller has the node's files, so no withdrawal that the node lacks could keep it out. The
// certificate alone is not enough, because it may have been stolen and revoked.
func (a *requestInfo) isOwnInspection() bool {
	r := a.request
	inspects := a.endpoint.local && r.Method == http.MethodGet
	hasCertificate := r.TLS != nil && len(r.TLS.PeerCertificates) > 0
	if !inspects || !hasCertificate {
		return false
	}
	return certs.ID(r.TLS.PeerCertificates[0]) == a.control.Certificates.ID() && isFromThisMachine(r)
}

// authorizeOwnInspection decides by the node's certificate, whether or not the node has applied its revocation.
func (a *requestInfo) authorizeOwnInspection() error {
	own := auth.Credentials{Addr: a.session.Current().Client.Addr, MayBeRevoked: true}
	a.session = a.control.Open(own, a.request.TLS)
	return a.authorize()
}

// isFromThisMachine reports whether a request comes from loopback, or from the address at which it arrived.
func isFromThisMachine(r *http.Request) bool {
	remote, err := netip.ParseAddrPort(r.RemoteAddr)
	local, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	if err != nil || !ok {
		return false
	}
	return remote.Addr().IsLoopback() || remote.Addr().Unmap() == local.AddrPort().Addr().Unmap()
}
