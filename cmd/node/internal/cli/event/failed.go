package cli

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"floe/transport/http/api"
)

func failedCommands() []*command {
	const args = "[TOPIC [RECEIVER]]"
	return []*command{
		{name: "failed", short: "list, show, replay or discard events that were set aside",
			long: `Work on the events of durable topics that a subscriber kept failing on, or that
were too large for a link. The commands cover all nodes, and the topics that you
may manage. If a node does not respond, they do the rest, name it and exit with 4.`,
			example: "floe failed list"},
		{name: "list", parent: "failed", args: args, max: 2, topic: firstArg, hasJSON: true, hasStale: true,
			short: "count the failed events of each receiver and node", example: "floe failed list", run: withFailed(listFailed)},
		{name: "show", parent: "failed", args: args, max: 2, topic: firstArg, hasStale: true,
			short: "print failed events as a recording", example: "floe failed show orders", run: withFailed(showFailed)},
		{name: "replay", parent: "failed", args: args, max: 2, topic: firstArg, hasJSON: true,
			short: "deliver failed events to their receivers again",
			long: `Return each failed event to the backlog of its receiver, under the topic's current
policy. An event leaves its file once that is acknowledged, so an interruption may
repeat events, but loses none. The events of a receiver that is gone stay.`,
			example: "floe failed replay orders", run: withFailed(replayFailed)},
		{name: "discard", parent: "failed", args: args, max: 2, topic: firstArg, hasJSON: true, flags: addPlanFlags,
			short: "delete failed events", example: "floe failed discard orders billing", run: withFailed(discardFailed)},
	}
}

// withFailed runs a command on the files that its arguments select, and then reports the nodes that were left out.
func withFailed(run func(context.Context, *session, *call, api.FailedList) error) func(context.Context, *session, *call) error {
	return func(ctx context.Context, s *session, c *call) error {
		var topic, receiver *string
		if len(c.args) > 0 {
			topic = &c.args[0]
		}
		if len(c.args) > 1 {
			receiver = &c.args[1]
		}
		list, err := s.client.Failed(ctx, topic, receiver)
		if refused, ok := errors.AsType[*api.Error](err); ok && refused.Kind == api.NotFound {
			return fmt.Errorf("the node runs an older release, which lacks floe failed: %w", err)
		}
		if err != nil {
			return err
		}
		err = run(ctx, s, c, list)
		missing := missingFailed(list)
		if err != nil && missing != nil {
			s.warn("warning", missing)
		}
		return cmp.Or(err, missing)
	}
}

func missingFailed(list api.FailedList) error {
	if len(list.Missing) == 0 {
		return nil
	}
	var nodes []string
	for _, m := range list.Missing {
		nodes = append(nodes, fmt.Sprintf("node %s (%s)", m.Node, m.Reason))
	}
	return &api.Error{Kind: api.Unreachable, Message: "left out any failed events on " + strings.Join(nodes, ", ")}
}

func listFailed(_ context.Context, s *session, _ *call, list api.FailedList) error {
	if len(list.Missing) == 0 && s.hintIfEmpty(len(list.Files), "no failed events") {
		return nil
	}
	return s.print(list, func() {
		w := s.columns("TOPIC\tRECEIVER\tNODE\tEVENTS\tCAUSE")
		for _, f := range list.Files {
			fprintf(w, "%s\t%s\t%s\t%d\t%s\n", *cmp.Or(f.Topic, new("?")), cmp.Or(f.Receiver, "?"), f.Node, f.Events, f.Cause)
		}
		w.Flush()
	})
}

func failedLabel(f api.FailedFile) string {
	if f.Topic == nil || f.Receiver == "" {
		return fmt.Sprintf("file %s on node %s", f.Path, f.Node)
	}
	return fmt.Sprintf("receiver %q of topic %q on node %s", f.Receiver, *f.Topic, f.Node)
}

// eachFailed continues after a file's error, so that one receiver that is gone does not hold up the others. It returns the
// last error, and prints the earlier ones.
func eachFailed(ctx context.Context, s *session, list api.FailedList, do func(api.FailedFile) error) (last error) {
	for _, f := range list.Files {
		err := do(f)
		if err == nil {
			continue
		}
		if last != nil {
			s.warn("error", last)
		}
		last = fmt.Errorf("%s: %w", failedLabel(f), err)
		if ctx.Err() != nil {
			break
		}
	}
	return last
}

func showFailed(ctx context.Context, s *session, _ *call, list api.FailedList) error {
	return eachFailed(ctx, s, list, func(f api.FailedFile) error { return printFailedFile(ctx, s, f) })
}

// printFailedFile prints only complete lines, so that the output is a valid recording after an error too.
func printFailedFile(ctx context.Context, s *session, f api.FailedFile) error {
	var pending []byte
	for f.From < f.To {
		part, err := s.client.ReadFailed(ctx, f)
		if err != nil {
			return err
		}
		if len(part.Data) == 0 {
			return io.ErrUnexpectedEOF
		}
		f.From += int64(len(part.Data))
		pending = append(pending, part.Data...)
		if f.From == f.To && !bytes.HasSuffix(pending, []byte("\n")) {
			pending = append(pending, '\n')
		}
		complete := bytes.LastIndexByte(pending, '\n') + 1
		_, err = fprintf(s.out, "%s", s.data(string(pending[:complete])))
		if err != nil {
			return err
		}
		pending = pending[complete:]
	}
	return nil
}

func replayFailed(ctx context.Context, s *session, _ *call, list api.FailedList) error {
	err := removeFailed(ctx, s, list, "replayed", s.client.ReplayFailed)
	if refused, ok := errors.AsType[*api.Error](err); ok {
		switch refused.Kind {
		case api.NoSuchTopic, api.NoSubscriber, api.NoSuchLink:
			return fmt.Errorf("%w; bring the receiver back, or use floe failed show and floe failed discard", err)
		}
	}
	return err
}

func discardFailed(ctx context.Context, s *session, c *call, list api.FailedList) error {
	show := func(s *session) {
		for _, f := range list.Files {
			s.linef("- %s: %s", api.Plural(f.Events, "failed event"), failedLabel(f))
		}
	}
	return s.runFlow(c, flow{
		plan: func() (preview, error) {
			return preview{value: list, show: show, consent: askIf(len(list.Files) > 0)}, nil
		},
		commit: func(bool) error { return removeFailed(ctx, s, list, "discarded", s.client.DiscardFailed) },
	})
}

// removeFailed repeats a request until the listed events have left their files, and prints their number.
func removeFailed(ctx context.Context, s *session, list api.FailedList, verb string,
	request func(context.Context, api.FailedFile) (api.FailedRemoved, error)) error {
	events := 0
	err := eachFailed(ctx, s, list, func(f api.FailedFile) error {
		for {
			removed, err := request(ctx, f)
			events += removed.Events
			if refused, ok := errors.AsType[*api.Error](err); ok && refused.Line > 0 {
				events += refused.Line - 1
			}
			if err != nil || !removed.More {
				return err
			}
		}
	})
	printErr := s.print(map[string]int{verb: events}, func() { s.linef("%s %s", verb, api.Plural(events, "event")) })
	return cmp.Or(err, printErr)
}
