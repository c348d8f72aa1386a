package backup

import (
	"strings"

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
