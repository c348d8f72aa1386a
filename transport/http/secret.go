package http

import (
	"crypto/rand"
	"encoding/base64"
	"regexp"
	"slices"
	"strings"

	"floe/fsm"
	"floe/topics/access"
	"floe/transport/http/api"
)

// newSecret returns 256 random bits, with a prefix that identifies the kind of token.
func newSecret(join bool) string {
	var b [32]byte
	rand.Read(b[:]) // never fails
	text := base64.RawURLEncoding.EncodeToString(b[:])
	if join {
		return "floe-join-" + text
	}
	return "floe-" + text
}

// secretForm finds a result of newSecret as a word of a text, as in token:SECRET or FLOE_TOKEN=SECRET.
var secretForm = regexp.MustCompile(`(?:^|[^\w-])(floe-(?:join-)?[\w-]{43})(?:$|[^\w-])`)

// secretIn returns the first word of text that has the form of a secret, or "".
func secretIn(text string) string {
	found := secretForm.FindStringSubmatch(text)
	// All but one secret in a billion have a capital, unlike most long names.
	if found == nil || found[1] == strings.ToLower(found[1]) {
		return ""
	}
	return found[1]
}

// withoutSecret returns a text for the audit log.
func withoutSecret(text string) string {
	if secret := secretIn(text); secret != "" {
		return strings.ReplaceAll(text, secret, "(a secret)")
	}
	return text
}

// checkNotSecret returns an error if a secret was given in place of a token's name. The Raft log and the audit log keep
// names, even those of refused changes. A name that v has already passes, so that it can be removed.
func checkNotSecret(v *fsm.View, name string) error {
	secret := secretIn(name)
	if secret == "" {
		return nil
	}
	isNamed := func(t fsm.Token) bool { return t.Name == name }
	if slices.ContainsFunc(v.Tokens, isNamed) || v.Grants.Of(access.Token(name)) != nil {
		return nil
	}

	if t, isValid := v.Token(secret); isValid {
		return errorf(api.BadRequest, "that is a secret of the token %s, and it stays valid; give the name %[1]s instead", t.Name)
	}
	return errorf(api.BadRequest, "that name has the form of a secret, and no token has that secret; floe token list shows the names")
}
