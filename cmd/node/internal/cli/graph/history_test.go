package graph

import (
	"strings"
	"testing"

	"floe/transport/http/api"
)

// The record of a restore is always truncated. Any other record is truncated only if it is too large.
func TestTruncatedHistoryRecordStatesReason(t *testing.T) {
	for op, want := range map[string]string{"restore": "text (floe revert cannot undo a restore)", "routes": "text (too large to record completely)"} {
		if line := recordLine(&api.Record{Op: op, Text: "text", Cut: true}); !strings.HasSuffix(line, "\t"+want) {
			t.Errorf("%s: %q, want %q", op, line, want)
		}
	}
}
