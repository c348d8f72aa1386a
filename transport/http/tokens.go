package http

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"floe/fsm"
	"floe/topics/access"
	"floe/transport/http/api"
	"floe/transport/http/internal/plan"
)

// The default and maximum lifetimes of a join token.
const (
	defaultJoinTTL = time.Hour
	maxJoinTTL     = 30 * 24 * time.Hour
)

// tokenService serves access tokens and join tokens.
type tokenService struct {
	replica *replica
	planner *planner
	tls     bool
}

func (s *tokenService) list(v *fsm.View, _ query) ([]api.Token, error) {
	out := make([]api.Token, 0, len(v.Tokens))
	for _, t := range v.Tokens {
		out = append(out, tokenValue(t))
	}
	return out, nil
}

// add creates a token with a random secret. Only its hash is stored, so the secret appears only in this response.
func (s *tokenService) add(ctx context.Context, r *http.Request, req api.NewToken) (api.Token, error) {
	secret := newSecret(req.Join)
	op, err := s.addOp(r, req, secret)
	if err != nil {
		return api.Token{}, err
	}
	t := op.Token
	before := withoutToken(s.replica.View(), t.Name)
	if _, err := s.replica.propose(ctx, r, op); err != nil {
		return api.Token{}, explainRefusedToken("add", err)
	}
	value := tokenValue(t)
	value.Secret = secret
	added := plan.Transition{Before: before, After: s.replica.View(), TLS: s.tls}
	for _, gain := range added.Gains() {
		if gain.Who == access.Token(t.Name) {
			value.Widens = gain.Text
		}
	}
	return value, nil
}

// withoutToken returns v without the expired token that a new one replaces, so that the new token counts as a gain.
func withoutToken(v *fsm.View, name string) *fsm.View {
	without := *v
	without.Tokens = slices.DeleteFunc(slices.Clone(v.Tokens), func(t fsm.Token) bool { return t.Name == name })
	return &without
}

// planAdd gives the verdict of add.
func (s *tokenService) planAdd(ctx context.Context, r *http.Request, req api.NewToken) (api.Plan, error) {
	v, err := s.replica.Read(ctx)
	if err != nil {
		return api.Plan{}, err
	}
	op, err := s.addOp(r, req, newSecret(req.Join))
	if err != nil {
		return api.Plan{}, err
	}
	if err := s.planner.transient.Check(op); err != nil {
		return api.Plan{}, err
	}

	after, _, err := v.Simulate(op)
	if err != nil {
		return api.Plan{}, explainRefusedToken("add", err)
	}
	added := plan.Transition{Before: withoutToken(v, op.Token.Name), After: after, TLS: s.tls}
	out := api.Plan{Changes: []api.Change{}, Gains: added.Gains()}
	for _, gain := range out.Gains {
		if v.Grants.Of(gain.Who) != nil && after.Grants.Of(gain.Who) == nil && gain.Who == access.Token(op.Token.Name) {
			out.Warnings = append(out.Warnings, "the grant of the expired token is dropped: "+gain.Text)
		}
	}
	return out, nil
}

func (s *tokenService) addOp(r *http.Request, req api.NewToken, secret string) (fsm.SetToken, error) {
	t, err := s.newToken(req, time.Now())
	t.Hash = fsm.HashToken(secret)
	op := fsm.SetToken{Token: t, By: requester(r, s.tls)}
	if req.Grant != nil {
		op.Grant = new(grantOf(access.Token(t.Name), *req.Grant))
	}
	return op, err
}

func explainRefusedToken(verb string, err error) error {
	if refusal, ok := errors.AsType[*fsm.Refusal](err); ok && refusal.Kind == fsm.ErrToken {
		return errorf(api.BadRequest, "cannot %s the token %q: %s", verb, refusal.Name, refusal.Detail)
	}
	return err
}

func (s *tokenService) newToken(req api.NewToken, now time.Time) (fsm.Token, error) {
	t := fsm.Token{Name: req.Name, Made: now.UnixNano()}
	ttl, err := lifetime(req.TTLSeconds)
	if err := cmp.Or(checkNotSecret(s.replica.View(), req.Name), err); err != nil {
		return t, err
	}
	if req.Join {
		if req.Role != "" || req.Grant != nil {
			return t, errorf(api.BadRequest, "a join token has no role and no grant")
		}
		if ttl == 0 {
			ttl = defaultJoinTTL
		}
		if ttl > maxJoinTTL {
			return t, errorf(api.BadRequest, "a join token is valid for %s at most", maxJoinTTL)
		}
		if t.Name == "" {
			t.Name = "join-" + rand.Text()[:8]
		}
	} else {
		if req.Name == "" {
			return t, errorf(api.BadRequest, `the field "name" is missing: only a join token may be unnamed`)
		}
		if req.Role == "" {
			return t, errorf(api.BadRequest,
				`the field "role" is missing: give read, publish, operate or cluster, or "join":true for a join token`)
		}
		role, err := fsm.ParseRole(req.Role)
		if err != nil {
			return t, errorf(api.BadRequest, "%v", err)
		}
		t.Role = role
		if err := s.checkLockout(t, ttl); err != nil {
			return t, err
		}
	}
	if ttl > 0 {
		t.Ends = now.Add(ttl).UnixNano()
	}
	return t, nil
}

func lifetime(ttlSeconds float64) (time.Duration, error) {
	if ttlSeconds < 0 || ttlSeconds > 1e9 {
		return 0, errorf(api.BadRequest, "ttl_seconds must be between 0 and 30 years")
	}
	return time.Duration(ttlSeconds * float64(time.Second)), nil
}

// renew gives a token a random secret, which appears only in this response.
func (s *tokenService) renew(ctx context.Context, r *http.Request, req api.Renewal) (api.Token, error) {
	ttl, err := lifetime(req.TTLSeconds)
	if err != nil {
		return api.Token{}, err
	}
	v, err := s.replica.Read(ctx)
	if err != nil {
		return api.Token{}, err
	}
	old, err := v.AccessToken(req.Name)
	if err := cmp.Or(checkNotSecret(v, req.Name), err); err != nil {
		return api.Token{}, err
	}

	secret := newSecret(false)
	next := fsm.Secret{Hash: fsm.HashToken(secret), Made: time.Now().UnixNano()}
	switch {
	case ttl > 0:
		next.Ends = next.Made + int64(ttl)
	case old.Ends != 0:
		next.Ends = next.Made + old.Ends - old.Made
	}
	if _, err := s.replica.propose(ctx, r, fsm.RenewToken{Name: req.Name, Secret: next, By: requester(r, s.tls)}); err != nil {
		return api.Token{}, explainRefusedToken("renew", err)
	}
	value := tokenValue(fsm.Token{Name: old.Name, Role: old.Role, Made: next.Made, Ends: next.Ends, Former: append(slices.Clip(old.Former), old.Newest())})
	value.Secret = secret
	return value, nil
}

// retireOp refuses a request that rests on one of the secrets that it would end, because its caller may lack the new one.
func (s *tokenService) retireOp(ctx context.Context, r *http.Request) (fsm.RetireSecrets, error) {
	op := fsm.RetireSecrets{Name: queryOf(r).Get("name")}
	v, err := s.replica.Read(ctx)
	if err != nil {
		return op, err
	}
	t, err := v.AccessToken(op.Name)
	if err := cmp.Or(checkNotSecret(v, op.Name), err); err != nil {
		return op, err
	}

	presented, _ := bearer(r)
	if own, _ := v.Token(presented); own.Name == t.Name && !bytes.Equal(own.Hash, t.Hash) {
		return op, errorf(api.InUse, "this request uses a former secret of %s; repeat it with the newest one, "+
			"or with another that floe token renew %[1]s prints", t.Name)
	}
	if t.Newest().Ended(time.Now()) && !t.Ended(time.Now()) {
		return op, errorf(api.InUse, "the newest secret of %s has expired, so none would be left; "+
			"first run floe token renew %[1]s, or else floe token remove %[1]s", t.Name)
	}
	return op, nil
}

func (s *tokenService) retire(ctx context.Context, r *http.Request) (api.Removed, error) {
	op, err := s.retireOp(ctx, r)
	if err != nil {
		return api.Removed{}, err
	}
	result, err := s.replica.propose(ctx, r, op)
	return api.Removed{Removed: result.Count}, err
}

// checkLockout rejects a first access token unless it has the cluster role and never expires. Without TLS, any other
// first token would leave no way to administer the cluster.
func (s *tokenService) checkLockout(t fsm.Token, ttl time.Duration) error {
	if s.tls || s.replica.View().HasRights() || t.Role == fsm.RoleCluster && ttl == 0 {
		return nil
	}
	return errorf(api.BadRequest,
		"the first token turns on authentication: create it with --role cluster and without --ttl; nothing was changed")
}

// removeOp refuses to leave authentication on with no permanent token that can create others.
func (s *tokenService) removeOp(ctx context.Context, r *http.Request) (fsm.DropToken, error) {
	name := queryOf(r).Get("name")
	v, err := s.replica.Read(ctx)
	if err != nil {
		return fsm.DropToken{}, err
	}
	if err := checkNotSecret(v, name); err != nil {
		return fsm.DropToken{}, err
	}
	if !s.tls && locksOut(v, name) {
		return fsm.DropToken{}, errorf(api.InUse,
			"%s is the last token of role cluster that does not expire, and other tokens exist; remove those first", name)
	}
	return fsm.DropToken{Name: name, By: requester(r, s.tls)}, nil
}

// planRemove gives the verdict of remove.
func (s *tokenService) planRemove(ctx context.Context, r *http.Request) (api.Plan, error) {
	op, err := s.removeOp(ctx, r)
	if err != nil {
		return api.Plan{}, err
	}
	out, err := s.planner.preview(ctx, op)
	if err != nil {
		return out, err
	}

	out.Refusal = s.openingRefusal(r, s.replica.View(), op)
	return out, nil
}

func (s *tokenService) remove(ctx context.Context, r *http.Request) (api.Removed, error) {
	op, err := s.removeOp(ctx, r)
	if err != nil {
		return api.Removed{}, err
	}

	_, err = s.replica.changeFrom(ctx, op, source(r), func(ctx context.Context) error {
		v := s.replica.View()
		if refusal := s.openingRefusal(r, v, op); refusal != "" {
			return errorf(api.BadRequest, "%s", refusal)
		}
		if s.mayBecomeLast(v, op.Name) {
			// The state machine refuses a command without an author if any access was withdrawn since this node decided,
			// through whichever node. This function then runs again. So two removals cannot together open the cluster.
			ctx = fsm.WithAuthor(ctx, nil)
		}
		result, err := s.replica.Cluster.Propose(ctx, op, source(r))
		noteProposed(ctx, result)
		return err
	})
	return api.Removed{Removed: 1}, err
}

// openingRefusal returns the refusal of a removal that would turn authentication off without permission, or "".
func (s *tokenService) openingRefusal(r *http.Request, v *fsm.View, op fsm.DropToken) string {
	after, _, err := v.Simulate(op)
	if err != nil || queryOf(r).flag(allowWidening) { // after an error, the proposal decides
		return ""
	}
	if removal := (plan.Transition{Before: v, After: after, TLS: s.tls}); !removal.OpensCluster() {
		return ""
	}
	return fmt.Sprintf("%s is the last token, and without it the cluster needs no credentials; nothing was changed. "+
		"First add another with floe token add NAME --role cluster, or %s", op.Name, plan.PermitWidening)
}

// mayBecomeLast reports whether concurrent removals could leave only this token to keep authentication on. The check against
// a lockout lets an administrator's token go last, so the removals of other tokens need not wait for each other.
func (s *tokenService) mayBecomeLast(v *fsm.View, name string) bool {
	isLesser := func(t fsm.Token) bool { return t.Name == name && t.Role != fsm.RoleCluster }
	return !s.tls && !slices.ContainsFunc(v.Tokens, isLesser)
}

func locksOut(v *fsm.View, name string) bool {
	accessTokens, admins, last := 0, 0, false
	for _, t := range v.Tokens {
		isAdmin := t.Role == fsm.RoleCluster && t.Ends == 0
		if isAdmin {
			admins++
		}
		if !t.Joins() {
			accessTokens++
		}
		last = last || isAdmin && t.Name == name
	}
	return last && admins == 1 && accessTokens > 1
}

func tokenValue(t fsm.Token) api.Token {
	now := time.Now()
	out := api.Token{Name: t.Name, Role: string(t.Role), Join: t.Joins(), Made: time.Unix(0, t.Made).UTC(), Ended: t.Newest().Ended(now)}
	if t.Ends != 0 {
		out.Ends = new(time.Unix(0, t.Ends).UTC())
	}
	for _, s := range t.Former {
		if !s.Ended(now) {
			out.Former++
		}
	}
	return out
}
