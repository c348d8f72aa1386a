package http

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"floe/fsm"
	"floe/transport/certs"
	"floe/transport/http/api"
	"floe/transport/seldom"
)

// caller is who makes a request, and what they may do.
type caller struct {
	// who is empty for somebody who showed nothing.
	who  string
	role fsm.Role
}

// source says who asked, for the log of changes: where they are, and who they
// showed to be.
func source(r *http.Request) string {
	from := "http " + r.RemoteAddr
	if who := askedOf(r).who; who != "" {
		from += " " + who
	}
	return from
}

// guarded lets requests through to the calls they have the rights for. It is
// decided here, by this node's copy, before anything is handed on.
func (s *Server) guarded(e *endpoint, w http.ResponseWriter, r *http.Request) error {
	if e.role == anybody {
		return e.serve(s, w, r)
	}
	who, err := s.authorize(r, e.role)
	if err != nil {
		s.refused.complain(s, r, e.pattern, err)
		w.Header().Set("WWW-Authenticate", "Bearer")
		return err
	}
	if err := cmp.Or(checkQuery(e.parameters(), r.URL.RawQuery), checkHeaders(r.Header)); err != nil {
		return err
	}
	if e.takes == bytesType { // an upload may take as long as the client waits
		_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(patience(r) + bodyTimeout)) // httptest's recorder has none
	}
	a := &asked{who: who.who, need: e.role}
	r = r.WithContext(context.WithValue(r.Context(), askedKey{}, a))
	err = e.serve(s, w, r)
	if e.audited {
		s.config.audit().Info("call", append([]any{"from", source(r), "call", e.pattern}, a.pairs(err)...)...)
	}
	return err
}

// authorize returns who makes a request, or why they may not do what needs a role.
func (s *Server) authorize(r *http.Request, need fsm.Role) (caller, error) {
	who, err := s.identify(r)
	if err == nil && !who.role.Includes(need) {
		err = lacks(who, need, s.config.TLS != nil)
	}
	return who, err
}

// revoked says why a request that was let through would not be any more. Streams
// ask before all that they send: they outlive tokens and certificates.
func (s *Server) revoked(r *http.Request) error {
	_, err := s.authorize(r, askedOf(r).need)
	return err
}

// identify finds out who makes a request. As long as there are no tokens that
// give rights, and no TLS, everybody who gets this far may do everything.
func (s *Server) identify(r *http.Request) (caller, error) {
	v := s.config.Group.View()
	if s.config.TLS == nil && !v.HasRights() {
		return caller{role: fsm.RoleCluster}, nil
	}
	if secret, shown := bearer(r); shown {
		t, known := v.Token(secret)
		if !known || t.Joins() {
			return caller{}, refuse(api.Unauthorized, "the token is not known here")
		}
		if t.Ended(time.Now()) {
			return caller{}, refuse(api.Unauthorized, fmt.Sprintf("the token %s expired %s", t.Name, time.Unix(0, t.Ends).UTC().Format(time.RFC3339)))
		}
		return caller{"token:" + t.Name, t.Role}, nil
	}
	if r.TLS != nil && len(r.TLS.PeerCertificates) > 0 { // verified by the handshake, which may be long ago
		shown := r.TLS.PeerCertificates[0]
		if time.Now().After(shown.NotAfter) {
			return caller{}, refuse(api.Unauthorized, "the certificate expired "+shown.NotAfter.UTC().Format(time.RFC3339))
		}
		name, err := certs.NameOf(shown)
		if err != nil {
			return caller{}, refuse(api.Unauthorized, err.Error())
		}
		return caller{"cert:" + strings.ReplaceAll(cmp.Or(name.Person, name.String()), " ", "-"), name.Rights()}, nil
	}
	return caller{}, nil
}

// bearer returns the token of a request.
func bearer(r *http.Request) (secret string, shown bool) {
	kind, secret, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(kind, "Bearer") {
		return "", false
	}
	return strings.TrimSpace(secret), true
}

// lacks says what is missing.
func lacks(who caller, need fsm.Role, tls bool) error {
	if who.who != "" {
		return refuse(api.Forbidden, fmt.Sprintf("this needs the role %s, and %s has %s", need, who.who, who.role))
	}
	how := "show a token (--token-file, FLOE_TOKEN)"
	if tls {
		how += " or a certificate (--tls-cert, --tls-key)"
	}
	return refuse(api.Unauthorized, fmt.Sprintf("this needs the role %s: %s", need, how))
}

// refusals logs requests without rights, and no more than one in a while.
type refusals struct {
	count atomic.Uint64
	said  seldom.Lines[string]
}

func (f *refusals) complain(s *Server, r *http.Request, call string, err error) {
	const message = "request refused: permission denied"
	count := f.count.Add(1)
	if _, ok := f.said.May(message, "", time.Now()); ok {
		s.config.audit().Warn(message, "peer", r.RemoteAddr, "call", call, "reason", err, "so_far", count)
	}
}

// asked is what guarded knows about a request that it admitted.
type asked struct {
	who  string
	need fsm.Role
	what string // for the audit line; "" where the request could not be read
}

type askedKey struct{}

func askedOf(r *http.Request) *asked { return r.Context().Value(askedKey{}).(*asked) }

// noteAsked says for the audit line what a call asks for. It names no secrets.
func noteAsked(r *http.Request, format string, args ...any) {
	askedOf(r).what = fmt.Sprintf(format, args...)
}

// pairs are what was asked, the outcome in the words of the lines about changes,
// and the reason where it is not "done".
func (a *asked) pairs(err error) []any {
	if err == nil {
		return []any{"what", a.what, "outcome", "done"}
	}
	failed, outcome := wireError(err), "failed"
	switch {
	case failed.Kind == api.UnknownOutcome:
		outcome = "unknown"
	case failed.Kind.Status() < http.StatusInternalServerError:
		outcome = "refused"
	}
	return []any{"what", a.what, "outcome", outcome, "reason", failed.Message}
}
