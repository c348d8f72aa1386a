package http

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"
	"time"

	"floe/fsm"
	"floe/transport/certs"
	"floe/transport/http/api"
)

// accessControl authenticates requests and checks their roles against the local replica.
type accessControl struct {
	group interface{ View() *fsm.View }
	tls   bool
}

// caller is the authenticated identity of a request.
type caller struct {
	// who is "token:NAME" or "cert:NAME", or empty for an anonymous request.
	who  string
	role fsm.Role
}

// source identifies r's client for the history and the audit log: its address and, if authenticated, its identity.
func source(r *http.Request) string {
	from := "http " + r.RemoteAddr
	if who := infoOf(r).who; who != "" {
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

// recheck authorizes a request again. Streams call it before each write, as they can outlive a token or certificate.
func (a *accessControl) recheck(r *http.Request) error {
	_, err := a.authorize(r, infoOf(r).need)
	return err
}

// identify authenticates a request. Without TLS and without any access token in the cluster, authentication is off and
// every caller has the highest role.
func (a *accessControl) identify(r *http.Request) (caller, error) {
	v := a.group.View()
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
		return caller{"token:" + t.Name, t.Role}, nil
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
		return caller{"cert:" + strings.ReplaceAll(cmp.Or(name.Person, name.String()), " ", "-"), name.Rights()}, nil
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
	if who.who != "" {
		return errorf(api.Forbidden, "this needs the role %s, and %s has %s", need, who.who, who.role)
	}
	how := "provide a token (--token-file, FLOE_TOKEN)"
	if tls {
		how += " or a certificate (--tls-cert, --tls-key)"
	}
	return errorf(api.Unauthorized, "this needs the role %s: %s", need, how)
}

// requestInfo is stored in the context of an authorized request.
type requestInfo struct {
	who  string
	need fsm.Role
	what string // the requested action, for the audit line; empty if the request was malformed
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
