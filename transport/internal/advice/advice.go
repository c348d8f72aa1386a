// Package advice writes the shell commands that messages recommend, so that a user can paste them.
package advice

import (
	"slices"
	"strings"

	"al.essio.dev/pkg/shellescape"

	"floe/topics"
	"floe/transport/ice/proto"
)

// Unsubscribe returns the command that removes a subscriber.
func Unsubscribe(topic string, id topics.Identity) string {
	return command("unsubscribe", topic, proto.Identity(id).String())
}

// Unlink returns the command that removes a link. to is its target as link listings show it.
func Unlink(from, to string) string { return command("unlink", from, to) }

// RemoveGroup returns the command that removes a durable queue group.
func RemoveGroup(topic, group string) string { return command("group remove", topic, group) }

func command(name string, args ...string) string {
	looksLikeFlag := func(arg string) bool { return strings.HasPrefix(arg, "-") }
	if slices.ContainsFunc(args, looksLikeFlag) {
		name += " --"
	}
	return "floe " + name + " " + shellescape.QuoteCommand(args)
}
