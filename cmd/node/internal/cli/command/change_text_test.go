package command

import (
	"strings"
	"testing"

	"floe/transport/http/api"
)

func TestChangeOfAnUnknownKindIsNoRemoval(t *testing.T) {
	for op, want := range map[string]string{"unlink": "- A to B", "weight": `~ A to B: "weight"`} {
		if got := ChangeText(api.Change{Op: op, From: "A", To: "B"}); !strings.HasPrefix(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
