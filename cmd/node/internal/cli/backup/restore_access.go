package backup

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"al.essio.dev/pkg/shellescape"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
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

func isRestricted(source backup.Header) bool { return len(restrictionsOf(source)) > 0 }

// accessOverride returns the value of --with-access, or nil if the restore decides.
func accessOverride(c *command.Call) *bool {
	if !c.Flags.Changed("with-access") {
		return nil
	}
	return new(c.Bool("with-access"))
}

// takesAccess reports whether a restore takes the backup's access. An older node does not say so, and follows the flag.
func takesAccess(c *command.Call, access *api.RestoredAccess) bool {
	return c.Bool("with-access") || access != nil && access.Taken
}

// keptAccessWarnings names whom the state after admits although the backup does not. A restore of content has made after
// of old. The list does not depend on which is newer, because an old image that has run looks like a newer state.
func keptAccessWarnings(source backup.Header, old, content, after *fsm.View) []string {
	lineage := old.LineageTo(content)
	switch {
	case !old.RestrictsAccess(): // accessWarnings covers this
		return nil
	case source.LacksAccess() && lineage == fsm.Behind:
		return []string{"the tokens and grants that stay are older than the backup, which has none to replace them, " +
			"so access that was withdrawn before the backup may work again: check floe token list and floe access list"}
	case source.LacksAccess():
		return nil
	}
	admitted := admittedBeyond(content, after)
	if len(admitted) == 0 {
		return nil
	}

	const remedy = "withdraw what should not work, or restore into empty directories"
	warnings := []string{map[fsm.Lineage]string{
		fsm.Behind: "the tokens and grants that stay are older than the backup; " + remedy,
		fsm.Apart:  "floe cannot tell whether the tokens and grants that stay are newer than the backup; " + remedy,
		// Empty directories would bring back what was withdrawn after the backup.
		fsm.Continues: "the tokens and grants that stay have changed since the backup; if they come from an old image, withdraw what should not work",
	}[lineage]}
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

// warnOfRestoredAccess says what the operator must know about the access after a restore.
func warnOfRestoredAccess(s *command.Session, c *command.Call, source backup.Header, now *api.RestoredAccess) {
	switch {
	case !isRestricted(source):
	case takesAccess(c, now):
		s.Warn("warning", errors.New("tokens, grants and certificates that were withdrawn after "+source.Time+
			" may work again: check floe token list and floe access list, and withdraw them again"))
		console.Fprintf(s.Err, "note: if you have no administrator's secret, run this on a node's machine: %s\n", rescueCommand(c))
	case accessOverride(c) != nil:
		s.Warn("warning", errors.New("the backup's access was left out: "+strings.Join(restrictionsOf(source), ", ")))
	default:
		console.Fprintf(s.Err, "note: the tokens and grants stay as they were, because they are as new as the backup's; "+
			"--with-access adds those that have been removed since\n")
	}

	if now != nil && now.Open {
		warning := "this cluster has no tokens, so unless it uses TLS, its API is open to anyone who reaches it; " +
			"floe token add NAME --role cluster turns on authentication"
		if command.UsesDataDir(c.Flags) {
			warning += "; wait with that until all nodes have joined, because another may bring newer tokens and grants"
		}
		s.Warn("warning", errors.New(warning))
	}
}

// rescueCommand returns the command that adds an administrator without any secret.
func rescueCommand(c *command.Call) string {
	return "floe token add rescue --role cluster --data " + shellescape.Quote(cmp.Or(c.Text("data"), "DIR"))
}
