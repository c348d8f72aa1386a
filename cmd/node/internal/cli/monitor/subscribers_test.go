package monitor

import (
	"strings"
	"testing"
	"time"

	"floe/cmd/node/internal/cli/command"
	"floe/transport/http/api"
)

func TestSubscribersShowsTheErrorOnStderrOnlyWhileDeliveriesFail(t *testing.T) {
	const failure = "\t  error of billing at 1970-01-01T00:00:01Z: connection refused\n"
	for state, want := range map[string]string{"retrying": failure, "removing": failure, "active": "", "idle": ""} {
		figures := &api.Figures{State: state, LastError: "connection refused", LastFailure: time.Unix(1, 0)}
		rows := []subscriberRow{{Subscriber: api.Subscriber{Topic: "A", Identity: "billing", Figures: figures}}}
		var out, errs strings.Builder
		printByTopic(&command.Session{Process: command.Process{Out: &out, Err: &errs}}, nil, rows, nil, false)
		if out.String() != "A: subscribers:\n\tbilling\n" || errs.String() != want {
			t.Errorf("%s: stdout %q, stderr %q, want %q on stderr", state, out.String(), errs.String(), want)
		}
	}
}
