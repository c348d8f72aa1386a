package fsm

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"slices"
	"time"
)

// MaxFormerSecrets is the maximum number of former secrets of a token.
const MaxFormerSecrets = 8

// Secret is one secret of a token. Its fields are like those of [Token].
type Secret struct {
	Hash []byte `codec:"h"`
	Made int64  `codec:"m,omitempty"`
	Ends int64  `codec:"e,omitempty"`
}

// Ended reports whether the secret has expired at the given time.
func (s Secret) Ended(now time.Time) bool { return s.Ends != 0 && now.UnixNano() >= s.Ends }

// Newest returns the secret that was made last.
func (t Token) Newest() Secret { return Secret{Hash: t.Hash, Made: t.Made, Ends: t.Ends} }

// secrets returns all secrets of t, oldest first.
func (t Token) secrets() []Secret { return append(slices.Clip(t.Former), t.Newest()) }

// withOnly returns t as if s were its only secret.
func (t Token) withOnly(s Secret) Token {
	return Token{Name: t.Name, Role: t.Role, Hash: s.Hash, Made: s.Made, Ends: s.Ends}
}

func (t Token) hasSecret(hash []byte) bool {
	return bytes.Equal(t.Hash, hash) || slices.ContainsFunc(t.Former, func(s Secret) bool { return bytes.Equal(s.Hash, hash) })
}

func (t Token) hasValidFormer() bool {
	isInvalid := func(s Secret) bool { return len(s.Hash) != sha256.Size }
	return len(t.Former) <= MaxFormerSecrets && !slices.ContainsFunc(t.Former, isInvalid)
}

// versionOfTokens returns the cluster version that can hold the tokens, or 0 if any with tokens can.
func versionOfTokens(all ...Token) uint32 {
	return versionIf(slices.ContainsFunc(all, func(t Token) bool { return len(t.Former) > 0 }), Version12)
}

// RenewToken gives an access token, even an expired one, a new secret. Its role and grant remain. Its other secrets stay valid
// until their own expiry or [RetireSecrets].
type RenewToken struct {
	Name   string     `codec:"n"`
	Secret Secret     `codec:"s"`
	By     *Requester `codec:"by,omitempty"`
}

// RetireSecrets ends all secrets of an access token but the newest. Result.Count is their number.
type RetireSecrets struct {
	Name string `codec:"n"`
}

// Kind implements [Op].
func (RenewToken) Kind() Kind    { return KindRenewToken }
func (RetireSecrets) Kind() Kind { return KindRetireSecrets }

// AccessToken returns the access token with the given name. The error is a *[Refusal].
func (v *View) AccessToken(name string) (Token, error) {
	t, found := v.tokenNamed(name)
	if !found || t.Joins() {
		return Token{}, refuse(ErrNoToken, name)
	}
	return t, nil
}

func (d *draft) replaceToken(t Token) {
	d.Tokens = put(d.Tokens, t, func(t Token) string { return t.Name })
}

func (o RenewToken) apply(d *draft) (Result, error) {
	old, err := d.AccessToken(o.Name)
	if err != nil {
		return Result{}, err
	}
	if _, taken := d.tokenOf(o.Secret.Hash); taken {
		return Result{}, refuse(ErrTokenExists, o.Name)
	}

	renewed := old.withOnly(o.Secret)
	for _, s := range old.secrets() {
		if !s.Ended(time.Unix(0, o.Secret.Made)) {
			renewed.Former = append(renewed.Former, s)
		}
	}
	if len(renewed.Former) > MaxFormerSecrets {
		return Result{}, &Refusal{Kind: ErrToken, Name: o.Name, Detail: fmt.Sprintf(
			"it has %d former secrets, which is the limit; floe token retire %s ends them", MaxFormerSecrets, o.Name)}
	}
	if err := renewed.check(); err != nil {
		return Result{}, err
	}
	d.replaceToken(renewed)
	return Result{}, d.checkAdministrator(o.By)
}

func (o RetireSecrets) apply(d *draft) (Result, error) {
	t, err := d.AccessToken(o.Name)
	if err != nil || len(t.Former) == 0 {
		return Result{}, err
	}
	d.replaceToken(t.withOnly(t.Newest()))
	return Result{Count: len(t.Former)}, nil
}
