package http

import (
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"strings"
	"sync/atomic"
	"time"

	"floe/fsm"
	"floe/topics/access"
	"floe/transport/certs"
	"floe/transport/http/api"
)

// accessControl authenticates requests and checks their roles against the local replica.
type accessControl struct {
	group  interface{ View() *fsm.View }
	tls    bool
	denied func(peer string, denial error) // may be nil
}

// caller is the authenticated identity of a request.
type caller struct {
	// client's Name is "token:NAME" or "cert:NAME", or empty for an anonymous request.
	client access.Client
	role   fsm.Role
	// permissions are nil unless a grant limits the caller.
	permissions *access.Permissions
	// view is the state from which all this was derived, and expires is when the credentials do, if ever.
	view    *fsm.View
	expires time.Time
}

// source identifies r's client for the history and the audit log: its address and, if authenticated, its identity.
func source(r *http.Request) string {
	from := "http " + r.RemoteAddr
	if who := infoOf(r).client.Name; who != "" {
		from += " " + who
	}
	return from
}

// authorize identifies the caller, and returns an error unless the caller's role includes need.
func (a *accessControl) authorize(r *http.Request, need fsm.Role) (caller, error) {
	who, err := a.identify(r)
	if err == nil && !who.role.Includes(need) {
		err = permissionError(who, need, a.tls)
	}
	return who, err
}

// recheck authorizes a request again, and returns its current permissions. Streams call it before each write, as they
// can outlive a token, a certificate or a grant. It does no work while the state is unchanged.
func (a *accessControl) recheck(r *http.Request) (*access.Permissions, error) {
	info := infoOf(r)
	if last := info.checked.Load(); last != nil && last.view == a.group.View() &&
		(last.expires.IsZero() || time.Now().Before(last.expires)) {
		return last.permissions, nil
	}
	who, err := a.authorize(r, info.need)
	if err == nil {
		err = info.rule.check(who.permissions, r)
	}
	if err != nil {
		a.report(r, err)
		return nil, err
	}
	info.checked.Store(&who)
	return who.permissions, nil
}

// report passes err to Config.Denied if it is the denial of a grant.
func (a *accessControl) report(r *http.Request, err error) {
	if a.denied != nil && errors.As(err, new(*access.Denial)) {
		a.denied(r.RemoteAddr, err)
	}
}

// identify authenticates a request and finds its grant. With an error, the caller is the same as for a request without
// credentials.
func (a *accessControl) identify(r *http.Request) (caller, error) {
	v := a.group.View()
	who, err := a.authenticate(v, r)
	peer, _ := netip.ParseAddrPort(r.RemoteAddr) // an unknown address is anonymous
	who.client.Addr = peer.Addr()
	who.view, who.permissions = v, v.Grants.For(who.client)
	return who, err
}

// authenticate checks a request's credentials. Without TLS and without any access token in the cluster, authentication
// is off and every caller has the highest role.
func (a *accessControl) authenticate(v *fsm.View, r *http.Request) (caller, error) {
	if !a.tls && !v.HasRights() {
		return caller{role: fsm.RoleCluster}, nil
	}
	if secret, presented := bearer(r); presented {
		t, known := v.Token(secret)
		if !known || t.Joins() {
			return caller{}, errorf(api.Unauthorized, "unknown token")
		}
		if t.Ended(time.Now()) {
			return caller{}, errorf(api.Unauthorized, "the token %s expired %s",
				t.Name, time.Unix(0, t.Ends).UTC().Format(time.RFC3339))
		}
		who := caller{client: access.Client{Name: access.Token(t.Name)}, role: t.Role}
		if t.Ends != 0 {
			who.expires = time.Unix(0, t.Ends)
		}
		return who, nil
	}
	if r.TLS != nil && len(r.TLS.PeerCertificates) > 0 { // the handshake verified it, but it may have expired since
		cert := r.TLS.PeerCertificates[0]
		if time.Now().After(cert.NotAfter) {
			return caller{}, errorf(api.Unauthorized, "the certificate expired %s", cert.NotAfter.UTC().Format(time.RFC3339))
		}
		name, err := certs.NameOf(cert)
		if err != nil {
			return caller{}, errorf(api.Unauthorized, "%v", err)
		}
		client := access.Client{Name: name.Principal()}
		return caller{client: client, role: name.Rights(), expires: cert.NotAfter}, nil
	}
	return caller{}, nil
}

// bearer returns a request's bearer token, if it has one.
func bearer(r *http.Request) (secret string, presented bool) {
	kind, secret, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(kind, "Bearer") {
		return "", false
	}
	return strings.TrimSpace(secret), true
}

// permissionError returns the error for a caller whose role does not include need.
func permissionError(who caller, need fsm.Role, tls bool) error {
	if who.client.Name != "" {
		return errorf(api.Forbidden, "this needs the role %s, and %s has %s", need, who.client.Name, who.role)
	}
	how := "provide a token (--token-file, FLOE_TOKEN)"
	if tls {
		how += " or a certificate (--tls-cert, --tls-key)"
	}
	return errorf(api.Unauthorized, "this needs the role %s: %s", need, how)
}

// requestInfo is stored in the context of an authorized request.
type requestInfo struct {
	caller  // at the start of the request
	need    fsm.Role
	rule    rule
	checked atomic.Pointer[caller] // the result of the last successful recheck
	what    string                 // the requested action, for the audit line; empty if the request was malformed
}

type requestInfoKey struct{}

func infoOf(r *http.Request) *requestInfo { return r.Context().Value(requestInfoKey{}).(*requestInfo) }

// setAuditDetail records the requested action for the audit line. The text must not contain secrets.
func setAuditDetail(r *http.Request, format string, args ...any) {
	infoOf(r).what = fmt.Sprintf(format, args...)
}

// auditFields returns the key/value pairs of an audit line: the action, the outcome and, on failure, the reason. The
// outcomes are the same as in the audit lines of replicated changes.
func (a *requestInfo) auditFields(err error) []any {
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
