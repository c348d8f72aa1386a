package advice

import (
	"testing"

	"floe/topics"
)

func TestCommandsKeepEachNameOneArgument(t *testing.T) {
	for _, c := range []struct{ got, want string }{
		{Unsubscribe("a", topics.Identity{Name: "s", Category: "c"}), "floe unsubscribe a c/s"},
		{Unsubscribe("R&D", topics.Identity{Name: "x/y"}), `floe unsubscribe 'R&D' 'x\/y'`},
		{Unlink("-a", "east/b"), "floe unlink -- -a east/b"},
		{RemoveGroup("a", "-g"), "floe group remove -- a -g"},
	} {
		if c.got != c.want {
			t.Errorf("got %s, want %s", c.got, c.want)
		}
	}
}
