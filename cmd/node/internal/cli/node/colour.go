package node

import (
	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/transport/http/api"
)

// paint returns a function that styles text with an ANSI SGR code, if colour is enabled (see no-color.org).
func paint(s *command.Session, code string) func(string) console.Verbatim {
	if !inColour(s) {
		return func(text string) console.Verbatim { return console.Verbatim(api.Printable(text)) }
	}
	return func(text string) console.Verbatim {
		return console.Verbatim(console.Sprintf("\x1b[%sm%s\x1b[0m", code, text))
	}
}

func inColour(s *command.Session) bool {
	if s.Env == nil || !console.WritesToTerminal(s.Out) {
		return false
	}
	without, _ := s.Env("NO_COLOR")
	kind, _ := s.Env("TERM")
	return without == "" && kind != "dumb"
}
