// Package auth decides who a client is and what it may do, for every protocol. An adapter supplies the [Credentials] of
// a connection, asks the resulting [Session], and words the denial.
//
// A [Decision] is a function of the credentials, the replicated tokens and grants, the trusted CAs and the time. A
// session keeps its last decision until one of those changes. Start reading at [Authorizer.Decide].
package auth

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"floe/fsm"
	"floe/topics/access"
	"floe/transport/certs"
)

// Cluster is the local replica.
type Cluster interface {
	View() *fsm.View
	Changed() <-chan struct{}
}

// Authorizer decides for the clients of one protocol. It is safe for concurrent use.
type Authorizer struct {
	Cluster Cluster
	// Certificates, if set, has the CAs that must keep vouching for a client's certificate.
	Certificates *certs.Source
	// TLS turns authentication on even if the cluster has no token.
	TLS bool
	// Optional is set for Ice and RMR, which serve clients without credentials and check no roles themselves.
	Optional bool

	watchers watchers
}

// Credentials are what a client has presented. A token overrides a certificate.
type Credentials struct {
	Addr netip.Addr
	// Token is the secret of a token, or nil.
	Token *string
	// Certificate is a verified certificate, or nil.
	Certificate *certs.Holder
	// Principal, if set, needs no proof: it is another cluster, which the peer port has verified, or a token that an
	// administrator asks about.
	Principal string
	// MayBeRevoked lets the certificate count despite a revocation. It is for a caller who has the node's files anyway.
	MayBeRevoked bool
}

// Decision is the access of a client at one moment. It is immutable.
type Decision struct {
	Client access.Client
	// Role is "" if the client has none.
	Role fsm.Role
	// Permissions are nil if nothing but the role limits the client.
	Permissions *access.Permissions
	// Certificate is set if it identifies the client.
	Certificate *certs.Holder
	// Err is why the credentials are invalid. The client then has no role and no permissions.
	Err error

	basis   basis
	tokens  []fsm.Token // of the same state
	expires time.Time   // zero if the decision never does
}

// ErrExpired is wrapped by the [Decision.Err] of credentials that have expired.
var ErrExpired = errors.New("expired")

// basis identifies the inputs of a decision, other than the time. The state replaces a list that it changes.
type basis struct {
	grants *access.Table
	tokens *fsm.Token
	files  <-chan struct{}
}

func (a *Authorizer) basis(v *fsm.View) basis {
	b := basis{grants: v.Grants, files: a.Certificates.Changed()}
	if len(v.Tokens) > 0 {
		b.tokens = &v.Tokens[0]
	}
	return b
}

// Required reports whether HTTP and NATS clients need credentials.
func (a *Authorizer) Required(v *fsm.View) bool { return a.TLS || v.HasRights() }

// Decide returns the access that credentials have now, in the state v.
func (a *Authorizer) Decide(v *fsm.View, c Credentials) *Decision {
	d := &Decision{Client: access.Client{Addr: c.Addr}, basis: a.basis(v), tokens: v.Tokens}
	if err := a.identify(v, c, d); err != nil {
		return d.refuse(err)
	}
	d.Client.Admin = d.Client.Name != "" && d.Role == fsm.RoleCluster
	d.Permissions = v.Grants.For(d.Client)
	if lowRole := d.Role != "" && !d.Role.Includes(fsm.RoleOperate); a.Optional && lowRole {
		d.Permissions = d.Permissions.WithinRole(d.Client.Name, string(d.Role), d.Role.Includes(fsm.RolePublish))
	}
	return d
}

// closed is a table that permits nothing.
var closed, _ = access.NewTable([]access.Grant{{Who: access.Anonymous}})

func (d *Decision) refuse(err error) *Decision {
	return &Decision{Client: d.Client, Permissions: closed.Of(access.Anonymous), Err: err, basis: d.basis}
}

// identify sets the name, the role and the expiry of d.
func (a *Authorizer) identify(v *fsm.View, c Credentials, d *Decision) error {
	switch name, isToken := access.TokenName(c.Principal); {
	case isToken:
		i := slices.IndexFunc(v.Tokens, func(t fsm.Token) bool { return t.Name == name && !t.Joins() })
		if i < 0 {
			return &fsm.Refusal{Kind: fsm.ErrNoToken, Name: name}
		}
		return d.useToken(v.Tokens[i])
	case c.Principal != "":
		d.Client.Name = c.Principal
	case !a.Optional && !a.Required(v):
		d.Role = fsm.RoleCluster
	case c.Token != nil:
		if a.TLS && !v.HasRights() {
			return errors.New("unknown token: this node has no access tokens yet, so use a client certificate, without a token")
		}
		t, known := v.Token(*c.Token)
		if !known || t.Joins() {
			return errors.New("unknown token")
		}
		return d.useToken(t)
	case c.Certificate != nil:
		return a.useCertificate(v, c, d)
	}
	return nil
}

func (d *Decision) useToken(t fsm.Token) error {
	d.Client.Name, d.Role = access.Token(t.Name), t.Role
	if t.Ends != 0 {
		d.expires = time.Unix(0, t.Ends)
	}
	return d.checkExpiry("the token " + t.Name)
}

func (a *Authorizer) useCertificate(v *fsm.View, c Credentials, d *Decision) error {
	h := c.Certificate
	d.Client.Name, d.Role, d.Certificate, d.expires = h.Principal, h.Role, h, time.Unix(h.Ends, 0)
	if h.Role == "" && !a.Optional {
		return cmp.Or(d.checkExpiry("the certificate"), certs.ErrNoName)
	}
	switch {
	case c.MayBeRevoked:
	case v.Grants.Revoked(h.ID):
		return fmt.Errorf("the certificate %s of %s is revoked", h.ID, h.Principal)
	case v.Grants.Revokes(h.Principal, h.Credential):
		return fmt.Errorf("the certificate %s of %s is revoked, because it dates from before the revocation of that name", h.ID, h.Principal)
	}
	if a.Certificates != nil {
		switch until := a.Certificates.TrustedUntil(h.Authorities...); {
		case until.IsZero():
			return errors.New("the certificate's CA is no longer trusted")
		case until.Before(d.expires):
			d.expires = until
			return d.checkExpiry("the certificate's CA")
		}
	}
	return d.checkExpiry("the certificate")
}

func (d *Decision) expired() bool { return !d.expires.IsZero() && !time.Now().Before(d.expires) }

func (d *Decision) checkExpiry(what string) error {
	if d.expired() {
		return fmt.Errorf("%s %w %s", what, ErrExpired, d.expires.UTC().Format(time.RFC3339))
	}
	return nil
}
