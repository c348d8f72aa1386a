package backup

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"floe/fsm"
	"floe/topics/access"
	"floe/transport/http"
	"floe/transport/http/api"
	"floe/transport/http/backup"
)

// restrictionsOf names what limited access in the backup's cluster.
func restrictionsOf(source backup.Header) (all []string) {
	if source.Tokens+source.Grants > 0 {
		all = append(all, accessText(source.Tokens, source.Grants))
	}
	if source.Deny {
		all = append(all, "the access default deny")
	}
	if source.Revoked > 0 {
		all = append(all, api.Plural(source.Revoked, "revoked certificate"))
	}
	return all
}

// lacksAccess reports whether a backup was taken without the tokens and grants that its cluster had.
func lacksAccess(source backup.Header) bool { return !source.Access && len(restrictionsOf(source)) > 0 }

// restrictsAccess reports whether v has tokens, grants, revocations or the access default deny.
func restrictsAccess(v *fsm.View) bool {
	return v.HasRights() || v.Grants.Len() > 0 || !v.Grants.Policy().IsZero()
}

// sameAccess reports whether two states have the same access tokens, grants and access policy.
func sameAccess(a, b *fsm.View) bool {
	x, y := a.KeptAccess(), b.KeptAccess()
	return equalItems(x.Tokens, y.Tokens) && equalItems(x.Grants, y.Grants) &&
		x.Policy.Deny == y.Policy.Deny && slices.Equal(x.Policy.Revoked, y.Policy.Revoked)
}

func equalItems[T any](a, b []T) bool {
	return slices.EqualFunc(a, b, func(x, y T) bool { return reflect.DeepEqual(x, y) })
}

// keptAccessWarnings names whom the state after admits although the backup does not. A restore of content has made after
// of old. The list does not depend on which is newer, because an old image that has run looks like a newer state.
func keptAccessWarnings(source backup.Header, old, content, after *fsm.View) []string {
	predates := old.Predates(content)
	switch {
	case !restrictsAccess(old): // accessWarning and dirAccessWarning cover this
		return nil
	case lacksAccess(source) && predates:
		return []string{"the tokens and grants that stay are older than the backup, which has none to replace them, " +
			"so access that was withdrawn before the backup may work again: check floe token list and floe access list"}
	case lacksAccess(source):
		return nil
	}
	admitted := admittedBeyond(content, after)
	if len(admitted) == 0 {
		return nil
	}
	const remedy = "withdraw what should not work, or restore into empty directories with --with-access"
	advice := "floe cannot tell whether the tokens and grants that stay are newer than the backup; " + remedy
	switch {
	case predates:
		advice = "the tokens and grants that stay are older than the backup; " + remedy
	case old.ClusterID == content.ClusterID: // empty directories would bring back what was withdrawn after the backup
		advice = "the tokens and grants that stay have changed since the backup; if they come from an old image, withdraw what should not work"
	}
	warnings := []string{advice}
	for _, text := range admitted {
		warnings = append(warnings, "unlike in the backup, "+text)
	}
	return warnings
}

// admittedBeyond describes each token, grant and missing revocation by which v admits a client that saved refuses.
func admittedBeyond(saved, v *fsm.View) (all []string) {
	for _, gain := range http.AccessGains(saved, v) {
		all = append(all, gain.Text)
	}
	for _, t := range v.Tokens {
		replacesIt := func(other fsm.Token) bool { return other.Name == t.Name && !bytes.Equal(other.Hash, t.Hash) }
		if !t.Joins() && slices.ContainsFunc(saved.Tokens, replacesIt) {
			all = append(all, fmt.Sprintf("%s is valid with another secret, and the role %s", access.Token(t.Name), t.Role))
		}
	}
	for _, r := range saved.Grants.Policy().Revoked {
		switch {
		case v.Grants.Revoked(r.ID):
		case r.Before != 0:
			all = append(all, fmt.Sprintf("the revoked certificates of %s are valid", r.Who))
		case r.Who != "":
			all = append(all, fmt.Sprintf("the revoked certificate %s of %s is valid", r.ID, r.Who))
		default:
			all = append(all, fmt.Sprintf("the revoked certificate %s is valid", r.ID))
		}
	}
	return all
}

// dirAccessWarning is accessWarning for a restore into a data directory. Its advice follows what the directory holds.
func dirAccessWarning(source backup.Header, result restoreResult, withAccess bool) string {
	omitted := strings.Join(restrictionsOf(source), ", ")
	if withAccess || omitted == "" {
		warning := accessWarning(source, result.Access, withAccess)
		if warning == "" {
			return ""
		}
		return warning + "; wait with that until all nodes have joined, because another may bring newer tokens and grants"
	}

	remedy := "repeat this restore with --with-access before you start the node"
	if !source.Access {
		remedy = "this backup lacks them, so restore a backup that was taken with the role cluster, with --with-access, " +
			"or keep clients away until you have added them again"
	}
	if !result.restricted {
		return "the backup's cluster had " + omitted + ", but this directory has no tokens, grants or revocations; " + remedy
	}
	warning := "this directory keeps its own tokens, grants and revocations; the backup's were not restored (" + omitted + ")"
	if result.Access.Open {
		warning += "; it has no tokens, so unless the cluster uses TLS, its API is open"
	}
	return warning + "; if the directory's are not this cluster's, as after a start on an empty disk: " + remedy
}
