package fsm

import (
	"cmp"
	"crypto/sha256"
	"crypto/subtle"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"floe/topics/access"
)

// MaxTokens is the maximum number of tokens in a cluster.
const MaxTokens = 1000

// Token describes an access token or a join token. The state stores only the SHA-256 of the secret, which is safe
// because a secret has 256 random bits.
type Token struct {
	// Name identifies the holder for display. It has the same syntax as a node id.
	Name string `codec:"n"`
	// Role is the holder's role, or "" for a join token.
	Role Role `codec:"r,omitempty"`
	// Hash is the SHA-256 of the newest secret.
	Hash []byte `codec:"h"`
	// Made and Ends are its creation and expiry times in Unix nanoseconds. If Ends is 0, it never expires.
	Made int64 `codec:"m,omitempty"`
	Ends int64 `codec:"e,omitempty"`
	// Former lists the secrets that [RenewToken] has left valid, oldest first. It needs [Version12].
	Former []Secret `codec:"f,omitempty"`
}

// Joins reports whether t is a join token, which lets one node join the cluster.
func (t Token) Joins() bool { return t.Role == "" }

// Ended reports whether all secrets of the token have expired at the given time.
func (t Token) Ended(now time.Time) bool {
	return t.Newest().Ended(now) && !slices.ContainsFunc(t.Former, func(s Secret) bool { return !s.Ended(now) })
}

// HashToken returns the hash under which the state stores a secret.
func HashToken(secret string) []byte {
	sum := sha256.Sum256([]byte(secret))
	return sum[:]
}

// Token returns the token with the given secret, if any, as if it had no other. Its running time reveals nothing about any secret.
func (v *View) Token(secret string) (Token, bool) { return v.tokenOf(HashToken(secret)) }

func (v *View) tokenOf(hash []byte) (Token, bool) {
	var found Token
	for i := range v.Tokens {
		t := &v.Tokens[i]
		if subtle.ConstantTimeCompare(t.Hash, hash) == 1 {
			found = t.withOnly(t.Newest())
		}
		for _, s := range t.Former {
			if subtle.ConstantTimeCompare(s.Hash, hash) == 1 {
				found = t.withOnly(s)
			}
		}
	}
	return found, found.Hash != nil
}

// TakesTokens reports whether the cluster version supports tokens.
func (v *View) TakesTokens() bool { return v.Version >= Version3 }

// HasRights reports whether any access token exists, even an expired one. If so, a client without a token has no
// permissions.
func (v *View) HasRights() bool {
	return slices.ContainsFunc(v.Tokens, func(t Token) bool { return !t.Joins() })
}

// SetToken adds a token, and is refused if the name is taken. It also drops the join tokens that had expired when the
// new token was created. From [Version6] on, an expired access token makes room at the limit. From [Version8] on, it also gives
// way to an access token of its name, as if it had been removed.
type SetToken struct {
	Token Token `codec:"t"`
	// Grant, if set, limits the token from the start. Its principal is ignored.
	Grant *access.Grant `codec:"g,omitempty"`
	By    *Requester    `codec:"by,omitempty"`
}

// DropToken removes a token by name, along with its grant.
type DropToken struct {
	Name string     `codec:"n"`
	By   *Requester `codec:"by,omitempty"`
}

// SpendToken consumes a join token. It is refused if no join token has that hash, or if the token has expired at Now,
// which is in Unix nanoseconds.
type SpendToken struct {
	Hash []byte `codec:"h"`
	Now  int64  `codec:"t"`
}

// Kind implements [Op].
func (SetToken) Kind() Kind   { return KindSetToken }
func (DropToken) Kind() Kind  { return KindDropToken }
func (SpendToken) Kind() Kind { return KindSpendToken }

var validToken = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$`)

func (t Token) check() error {
	detail := ""
	switch {
	case !validToken.MatchString(t.Name):
		detail = "a name has 1 to 64 letters, digits, '.', '_' and '-', a letter or digit first"
	case len(t.Hash) != sha256.Size:
		detail = fmt.Sprintf("a hash of %d bytes", len(t.Hash))
	case !t.hasValidFormer():
		detail = "its former secrets are invalid"
	case !t.Joins() && !t.Role.Includes(RoleRead):
		detail = fmt.Sprintf("no role %q", t.Role)
	case t.Joins() && t.Ends == 0:
		detail = "one for joining has to end"
	default:
		return nil
	}
	return &Refusal{Kind: ErrToken, Name: t.Name, Detail: detail}
}

func (o SetToken) apply(d *draft) (Result, error) {
	if err := o.Token.check(); err != nil {
		return Result{}, err
	}
	// A token is valid until a date, not for a running time, so the wall clock decides which ones have ended.
	made := time.Unix(0, o.Token.Made)
	kept := slices.DeleteFunc(slices.Clone(d.Tokens), func(t Token) bool {
		isRenewed := d.Version >= Version8 && t.Name == o.Token.Name && !o.Token.Joins()
		return t.Ended(made) && (t.Joins() || isRenewed)
	})
	if slices.ContainsFunc(kept, func(t Token) bool { return t.Name == o.Token.Name || t.hasSecret(o.Token.Hash) }) {
		return Result{}, refuse(ErrTokenExists, o.Token.Name)
	}
	if len(kept) >= MaxTokens && d.Version >= Version6 {
		kept = d.dropLongestExpired(kept, made)
	}
	if len(kept) >= MaxTokens {
		return Result{}, &Refusal{Kind: ErrToken, Name: o.Token.Name, Detail: fmt.Sprintf("there are %d, which is the limit", MaxTokens)}
	}
	if d.hasAccessToken(o.Token.Name) {
		d.Grants = d.Grants.Without(access.Token(o.Token.Name))
	}
	d.Tokens = put(kept, o.Token, func(t Token) string { return t.Name })
	if o.Grant == nil {
		return Result{}, d.checkAdministrator(o.By)
	}
	grant := *o.Grant
	grant.Who = access.Token(o.Token.Name)
	return SetGrant{Grant: grant, By: o.By}.apply(d)
}

// dropLongestExpired removes from all the access token that expired first, if any has, and drops its grant. It keeps the
// last access token, which keeps authentication on.
func (d *draft) dropLongestExpired(all []Token, now time.Time) []Token {
	expired := filter(all, func(t *Token) bool { return t.Ended(now) })
	if len(expired) == 0 || len(filter(all, func(t *Token) bool { return !t.Joins() })) == 1 {
		return all
	}
	name := slices.MinFunc(expired, func(a, b Token) int { return cmp.Compare(a.Ends, b.Ends) }).Name
	d.Grants = d.Grants.Without(access.Token(name))
	return slices.DeleteFunc(all, func(t Token) bool { return t.Name == name })
}

func (o DropToken) apply(d *draft) (Result, error) {
	kept := slices.DeleteFunc(slices.Clone(d.Tokens), func(t Token) bool { return t.Name == o.Name })
	if len(kept) == len(d.Tokens) {
		return Result{}, refuse(ErrNoToken, o.Name)
	}
	d.Tokens, d.Grants = kept, d.Grants.Without(access.Token(o.Name))
	return Result{Count: 1}, d.checkAdministrator(o.By)
}

func (o SpendToken) apply(d *draft) (Result, error) {
	t, known := d.tokenOf(o.Hash)
	switch {
	case !known || !t.Joins():
		return Result{}, &Refusal{Kind: ErrNoToken,
			Detail: "a join token is good for one node, once; `floe token join` makes another"}
	case t.Ended(time.Unix(0, o.Now)):
		return Result{}, &Refusal{Kind: ErrNoToken, Name: t.Name, Detail: "this join token ended; `floe token join` makes another"}
	}
	d.Tokens = slices.DeleteFunc(slices.Clone(d.Tokens), func(x Token) bool { return x.Name == t.Name })
	return Result{Count: 1}, nil
}

func checkTokens(all []Token) error {
	if len(all) > MaxTokens || !slices.IsSortedFunc(all, func(a, b Token) int { return strings.Compare(a.Name, b.Name) }) {
		return fmt.Errorf("%w: tokens are not in order", ErrSnapshot)
	}
	for _, t := range all {
		if err := t.check(); err != nil {
			return fmt.Errorf("%w: token: %s", ErrSnapshot, refusal(err).text(ErrToken)) // a restore stores this text
		}
	}
	return nil
}

// Role is a level of permissions. Each role includes all lower ones.
type Role string

// The roles, from lowest to highest.
const (
	// RoleRead may read all state and receive events.
	RoleRead Role = "read"
	// RolePublish may publish events as well.
	RolePublish Role = "publish"
	// RoleOperate may change topics, links, routes and MEIDs as well.
	RoleOperate Role = "operate"
	// RoleCluster may also administer the cluster: members, keys, tokens and restores.
	RoleCluster Role = "cluster"
)

var roles = []Role{RoleRead, RolePublish, RoleOperate, RoleCluster}

// ParseRole returns the role with the given name.
func ParseRole(name string) (Role, error) {
	if r := Role(name); slices.Contains(roles, r) {
		return r, nil
	}
	return "", fmt.Errorf("role %q must be one of read, publish, operate, cluster", name)
}

// Includes reports whether r grants every permission of other. It returns false if either role is invalid.
func (r Role) Includes(other Role) bool {
	need := slices.Index(roles, other)
	return need >= 0 && slices.Index(roles, r) >= need
}
