package cli

import (
	"slices"
	"strings"

	"floe/cmd/node/internal/cli/command"
)

// verbSynonyms lists verbs that mean the same. Any of them suggests the subcommand that has another as its name.
var verbSynonyms = []string{
	"list ls show get print",
	"add create new set put",
	"remove rm delete del drop destroy revoke",
	"check validate verify lint test",
}

// commandSynonyms maps a command to what users of similar tools would type for it. A phrase of two words is written
// with a slash.
var commandSynonyms = map[string]string{
	"start":          "run serve server agent up bootstrap init",
	"config check":   "validate",
	"settings":       "set config/set config/get config/show config/list",
	"ready":          "health healthcheck ping",
	"drain":          "cordon uncordon maintenance",
	"create":         "add new topic topics/create topics/add",
	"destroy":        "delete del rm drop topics/delete topics/remove topics/rm topics/destroy",
	"topics":         "list ls topic subjects topics/list topics/ls",
	"link":           "connect links/add links/create",
	"unlink":         "links/delete links/remove links/rm",
	"graph":          "dump",
	"apply":          "load",
	"admin":          "shell repl console",
	"pub":            "publish produce emit",
	"sub":            "subscribe consume listen tail",
	"subscribers":    "subscriptions subs consumers",
	"unsubscribe":    "unsub",
	"routes load":    "routes/apply routes/import routes/add routes/set routes/del routes/delete routes/remove routes/rm",
	"routes show":    "routes/dump routes/export",
	"meid owner":     "meid/get meid/lookup",
	"recv":           "receive",
	"status":         "health info leader cluster clusters/status clusters/info",
	"top":            "stats metrics monitor",
	"clients":        "connections conns connz",
	"disconnect":     "kick",
	"members":        "nodes node peers cluster members/list members/ls clusters/members",
	"join":           "members/add members/join nodes/add nodes/join clusters/join",
	"leave":          "members/leave nodes/leave clusters/leave",
	"remove":         "delete rm force-leave remove-peer members/remove members/delete members/rm",
	"transfer":       "move-leader stepdown step-down",
	"backup":         "snapshot save dump backup/save backup/create",
	"backup inspect": "inspect verify backup/verify backup/check backup/status backup/show backup/info",
	"restore":        "backup/restore",
	"history":        "log audit",
	"revert":         "undo rollback",
	"import":         "migrate",
	"cert":           "tls certificate",
	"cert show":      "cert/inspect cert/info",
	"token":          "auth user users",
	"token remove":   "token/forget",
	"policy":         "durable persistent retention ttl policies latest retain retained",
	"group":          "groups queue consumer workers",
	"slice":          "schema schemas idl",
	"slice load":     "slice/add slice/set slice/apply slice/import slice/upload",
	"slice remove":   "slice/unload",
	"access":         "acl permissions grant",
	"access grant":   "access/add access/allow access/set",
	"keys":           "keyring",
}

// isMeantBy reports whether word, typed after the command parent, is a synonym of c.
func isMeantBy(c *command.Spec, parent, word string) bool {
	if parent == "" {
		return hasWord(commandSynonyms[c.Path()], word)
	}
	sameVerb := func(verbs string) bool { return hasWord(verbs, word) && hasWord(verbs, c.Name) }
	return hasWord(commandSynonyms[c.Path()], parent+"/"+word) ||
		c.Parent == parent && slices.ContainsFunc(verbSynonyms, sameVerb)
}

func hasWord(words, word string) bool { return slices.Contains(strings.Fields(words), word) }
