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

func TestSubscribersQuotesTheTopicOfItsHintForAShell(t *testing.T) {
	for topic, word := range map[string]string{"plain": "plain", "eu>orders": "'eu>orders'", "R&D": "'R&D'", "a $b": "'a $b'"} {
		var out, errs strings.Builder
		printByTopic(&command.Session{Process: command.Process{Out: &out, Err: &errs}}, nil, nil, map[string]int{topic: 1}, false)
		if want := "floe clients --topic " + word + "\n"; !strings.HasSuffix(errs.String(), want) {
			t.Errorf("stderr is %q, want it to end with %q", errs.String(), want)
		}
	}
}
