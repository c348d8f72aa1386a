package http

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"strings"
	"sync/atomic"

	"floe/fsm"
	"floe/topics/access"
	"floe/transport/http/api"
	"floe/transport/internal/auth"
)

// accessControl gives the credentials of requests to the authorizer, and words its denials.
type accessControl struct {
	*auth.Authorizer
	denied func(peer string, denial error)
}

// source identifies r's client for the history and the audit log: its address and, if authenticated, its identity.
func source(r *http.Request) string {
	from := "http " + r.RemoteAddr
	if who := accessOf(r).Client.Name; who != "" {
		from += " " + who
	}
	return from
}

// identify opens the session of a request.
func (a *accessControl) identify(r *http.Request) *auth.Session {
	peer, _ := netip.ParseAddrPort(r.RemoteAddr) // an unknown address is anonymous
	credentials := auth.Credentials{Addr: peer.Addr()}
	if secret, presented := bearer(r); presented {
		credentials.Token = &secret
	}
	return a.Open(credentials, r.TLS)
}

// recheck authorizes a request again, and returns its current permissions. Streams call it before each write, as they
// can outlive a token, a certificate or a grant.
func (a *accessControl) recheck(r *http.Request) (*access.Permissions, error) {
	err := infoOf(r).authorize()
	if err != nil {
		a.report(r, err)
	}
	return accessOf(r).Permissions, err
}

// follow applies each change of the caller's access to an event stream, and calls end if the caller may no longer read
// it. It does so until stop is called.
func (a *accessControl) follow(r *http.Request, stream Stream, end func(error)) (stop func()) {
	return infoOf(r).session.Watch(func(d *auth.Decision) {
		if patterns, ok := stream.(PatternStream); ok {
			patterns.Limit(d.Permissions)
		}
		if err := infoOf(r).check(d); err != nil {
			end(accessLost{err})
		}
	})
}

// accessLost is the cause with which a stream ends when its caller has lost access.
type accessLost struct{ error }

// report passes err to Config.Denied if it is the denial of a grant.
func (a *accessControl) report(r *http.Request, err error) {
	if errors.As(err, new(*access.Denial)) {
		a.denied(r.RemoteAddr, err)
	}
}

// bearer returns a request's bearer token, if it has one.
func bearer(r *http.Request) (secret string, presented bool) {
	kind, secret, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(kind, "Bearer") {
		return "", false
	}
	return strings.TrimSpace(secret), true
}

// checkRole returns an error unless the caller's credentials are valid and their role includes need.
func (a *accessControl) checkRole(d *auth.Decision, need fsm.Role) error {
	switch {
	case d.Role.Includes(need):
		return nil
	case d.Err != nil:
		return errorf(api.Unauthorized, "%v", d.Err)
	case d.Client.Name != "":
		return errorf(api.Forbidden, "this needs the role %s, and %s has %s", need, d.Client.Name, d.Role)
	}
	how := "provide a token (--token-file, FLOE_TOKEN)"
	if a.TLS {
		how += " or a certificate (--tls-cert, --tls-key)"
	}
	return errorf(api.Unauthorized, "this needs the role %s: %s", need, how)
}

// requestInfo is stored in the context of a request that needs a role.
type requestInfo struct {
	control  *accessControl
	endpoint *endpoint
	request  *http.Request
	session  *auth.Session
	passed   atomic.Pointer[auth.Decision] // the last one that passed authorize
	changed  atomic.Bool                   // set after its first change, which may take away the caller's own access
	what     string                        // the requested action, for the audit line; empty if the request was malformed

	changesAccess atomic.Bool // one of its ops may take access away
}

// authorize decides on the request by the local replica. It does no work while the caller's access is unchanged.
func (a *requestInfo) authorize() error {
	if d := a.session.Current(); d != a.passed.Load() {
		if err := a.check(d); err != nil {
			return err
		}
		a.passed.Store(d)
	}
	return nil
}

// require raises the role that the request needs, also for later decisions. A handler must call it before it shares
// the request's context.
func (a *requestInfo) require(role fsm.Role) error {
	stricter := *a.endpoint
	stricter.role = role
	a.endpoint = &stricter
	return a.check(a.passed.Load())
}

// check applies the role and the rule of the endpoint.
func (a *requestInfo) check(d *auth.Decision) error {
	if err := a.control.checkRole(d, a.endpoint.role); err != nil {
		return lacksRole{err}
	}
	return a.endpoint.grant.check(d.Permissions, a.request)
}

// lacksRole marks an error of checkRole, as opposed to the denial of a grant.
type lacksRole struct{ error }

func (e lacksRole) Unwrap() error { return e.error }

type requestInfoKey struct{}

func infoIn(ctx context.Context) *requestInfo { return ctx.Value(requestInfoKey{}).(*requestInfo) }

func infoOf(r *http.Request) *requestInfo { return infoIn(r.Context()) }

// accessOf returns the access of r's caller, as of the last time that r was authorized.
func accessOf(r *http.Request) *auth.Decision { return infoOf(r).passed.Load() }

// setAuditDetail records the requested action for the audit line. The text must not contain secrets.
func setAuditDetail(r *http.Request, format string, args ...any) {
	infoOf(r).what = fmt.Sprintf(format, args...)
}

// auditFields returns the key/value pairs of an audit line: the action, the outcome and, on failure, the reason. The
// outcomes are the same as in the audit lines of replicated changes.
func (a *requestInfo) auditFields(err error) []any {
	what := withoutSecret(a.what)
	if err == nil {
		return []any{"what", what, "outcome", "done"}
	}
	failed, outcome := wireError(err), "failed"
	switch {
	case failed.Kind == api.UnknownOutcome:
		outcome = "unknown"
	case failed.Kind.Status() < http.StatusInternalServerError:
		outcome = "refused"
	}
	return []any{"what", what, "outcome", outcome, "reason", withoutSecret(failed.Message)}
}
