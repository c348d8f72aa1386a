package cli

import (
	"strings"
	"testing"

	"floe/transport/http/api"
)

// A restore is not kept whatever its size; any other change that was cut was too large.
func TestCutChangesSayWhy(t *testing.T) {
	for op, want := range map[string]string{"restore": "text (floe revert can't go back over it)", "routes": "text (too large to be kept whole)"} {
		if line := recordLine(&api.Record{Op: op, Text: "text", Cut: true}); !strings.HasSuffix(line, "\t"+want) {
			t.Errorf("%s: %q, want %q", op, line, want)
		}
	}
}
