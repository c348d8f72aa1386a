package cli

import (
	"slices"
	"strings"

	"floe/cmd/node/internal/cli/command"
)

// listVerbs are the verbs with which users of similar tools request a list.
const listVerbs = "list ls show"

// aliases has other names for commands that only read. The help does not show them. Commands such as links and clients
// have none, because "list" can be their argument.
var aliases = []struct {
	path  string
	nouns string // each stands for the command if one of listVerbs follows
	words string // each stands for the command, also without a verb
}{
	{path: "topics", nouns: "topic topics", words: "list ls"},
	{path: "members", nouns: "member members node", words: "nodes peers"},
	{path: "status", nouns: "status", words: "info leader"},
	{path: "graph", nouns: "graph"},
	{path: "history", nouns: "history"},
	{path: "routes show", nouns: "route routes"},
	{path: "meid list", nouns: "meid", words: "meids"},
	{path: "group list", nouns: "group", words: "groups"},
	{path: "policy list", nouns: "policy", words: "policies"},
	{path: "token list", nouns: "token", words: "tokens"},
	{path: "access list", nouns: "access", words: "grants"},
	{path: "clusters list", nouns: "clusters"},
	{path: "keys list", nouns: "key keys"},
	{path: "cert list", nouns: "cert", words: "certs"},
	{path: "failed list", nouns: "failed"},
}

// expandAlias replaces an alias at the start of a command line with the name of its command.
func expandAlias(args []string) []string {
	if len(args) == 0 {
		return args
	}
	hasVerb := len(args) > 1 && hasWord(listVerbs, args[1])
	if hasVerb && hasOwnMeaning(args) {
		return args
	}
	if len(args) > 2 && args[0] == "meid" && args[1] == "show" && !strings.HasPrefix(args[2], "-") {
		return append([]string{"meid", "owner"}, args[2:]...)
	}
	for _, a := range aliases {
		if hasVerb && hasWord(a.nouns+" "+a.words, args[0]) {
			return append(strings.Fields(a.path), args[2:]...)
		}
		if hasWord(a.words, args[0]) && !namesSibling(a.path, args[1:]) {
			return append(strings.Fields(a.path), args[1:]...)
		}
	}
	return args
}

// namesSibling reports whether args begin with another subcommand of the parent of path, as in "groups add". Such a line
// gets the hint for a mistyped parent.
func namesSibling(path string, args []string) bool {
	parent, _, hasParent := strings.Cut(path, " ")
	if !hasParent || len(args) == 0 {
		return false
	}
	return slices.ContainsFunc(Commands(), func(c *command.Spec) bool {
		return c.Parent == parent && (c.Name == args[0] || isMeantBy(c, parent, args[0]))
	})
}

// hasOwnMeaning reports whether the second word is a subcommand, as in "cert show", or a topic of "topics --wide".
func hasOwnMeaning(args []string) bool {
	for _, c := range Commands() {
		if c.Parent == args[0] && c.Name == args[1] {
			return true
		}
	}
	isWide := func(arg string) bool { return strings.HasPrefix(arg, "--wide") }
	return args[0] == "topics" && slices.ContainsFunc(args, isWide)
}
