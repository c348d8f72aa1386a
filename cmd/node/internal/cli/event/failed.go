package event

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/topics"
	"floe/transport/http/api"
	"floe/transport/ice/proto"
)

// FailedCommands returns floe failed and its subcommands.
func FailedCommands() []*command.Spec {
	const args = "[TOPIC [RECEIVER]]"
	return []*command.Spec{
		{Name: "failed", Short: "list, show, replay or discard events that were set aside",
			Long: `Work on the events of durable topics that a subscriber or queue group failed on,
that were too large for a link, or whose receiver was removed. The commands cover
all nodes, and the topics that you may manage. If a node does not respond, they do
the rest, name it and exit with 4. The log of the node that set an event aside has
the error. RECEIVER is a subscriber's identity, a link's target, or group/NAME for
a queue group.`,
			Example: "floe failed list"},
		{Name: "list", Parent: "failed", Args: args, Max: 2, Topic: command.FirstArg, HasJSON: true, HasStale: true,
			Short: "count the failed events of each receiver and node", Example: "floe failed list", Run: withFailed(listFailed)},
		{Name: "show", Parent: "failed", Args: args, Max: 2, Topic: command.FirstArg, HasStale: true,
			Short: "print failed events as a recording", Example: "floe failed show orders", Run: withFailed(showFailed)},
		{Name: "replay", Parent: "failed", Args: args, Max: 2, Topic: command.FirstArg, HasJSON: true,
			Short: "deliver failed events to their receivers again",
			Long: `Return each failed event to the backlog of its receiver, under the topic's current
policy. An event leaves its file once that is acknowledged, so an interruption may
repeat events, but loses none. Events stay, and the exit code is not 0, if their
receiver is gone or absent, or their topic is no longer durable.`,
			Example: "floe failed replay orders\nfloe failed replay orders group/billing", Run: withFailed(replayFailed)},
		{Name: "discard", Parent: "failed", Args: args, Max: 2, Topic: command.FirstArg, HasJSON: true, Flags: command.AddPlanFlags,
			Short: "delete failed events", Example: "floe failed discard orders group/billing", Run: withFailed(discardFailed)},
	}
}

// withFailed runs a command on the files that its arguments select, and then reports the nodes that were left out.
func withFailed(run func(context.Context, *command.Session, *command.Call, api.FailedList) error) func(context.Context, *command.Session, *command.Call) error {
	return func(ctx context.Context, s *command.Session, c *command.Call) error {
		var topic, receiver *string
		if len(c.Args) > 0 {
			topic = &c.Args[0]
		}
		if len(c.Args) > 1 {
			receiver = &c.Args[1]
		}
		list, err := s.Client.Failed(ctx, topic, receiver)
		if err != nil {
			return err
		}
		if topic != nil && len(list.Files) == 0 {
			warnOfUnknownTopic(ctx, s, *topic)
		}
		if receiver != nil && len(list.Files) == 0 {
			warnOfGroupName(ctx, s, *topic, *receiver)
		}
		err = run(ctx, s, c, list)
		missing := missingFailed(list)
		if err != nil && missing != nil {
			s.Warn("warning", missing)
		}
		return cmp.Or(err, missing)
	}
}

func warnOfUnknownTopic(ctx context.Context, s *command.Session, name string) {
	_, err := s.Client.Topic(ctx, name)
	if refused, ok := errors.AsType[*api.Error](err); ok && refused.Kind == api.NoSuchTopic {
		s.Warn("warning", fmt.Errorf("no topic has the name %q; give an exact name, or none for all topics", name))
	}
}

// warnOfGroupName warns if name, which selects no file, is the bare name of a queue group with failed events.
func warnOfGroupName(ctx context.Context, s *command.Session, topic, name string) {
	receiver := proto.Identity(topics.GroupIdentity(name)).String()
	list, err := s.Client.Failed(ctx, &topic, &receiver)
	if err == nil && len(list.Files) > 0 {
		s.Warn("warning", fmt.Errorf("queue group %q has failed events; to select them, write %s", name, receiver))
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

func listFailed(_ context.Context, s *command.Session, _ *command.Call, list api.FailedList) error {
	if len(list.Missing) == 0 && s.HintIfEmpty(len(list.Files), "no failed events") {
		return nil
	}
	return s.Print(list, func() {
		w := s.Columns("TOPIC\tRECEIVER\tNODE\tEVENTS\tCAUSE")
		for _, f := range list.Files {
			console.Fprintf(w, "%s\t%s\t%s\t%d\t%s\n", *cmp.Or(f.Topic, new("?")), cmp.Or(f.Receiver, "?"), f.Node, f.Events, f.Cause)
		}
		w.Flush()
		if slices.ContainsFunc(list.Files, func(f api.FailedFile) bool { return f.Cause != api.CauseRemoved }) {
			console.Fprintf(s.Err, "for the errors, search each node's log for \"is set aside\"\n")
		}
	})
}

func failedLabel(f api.FailedFile) string {
	if f.Topic == nil || f.Receiver == "" {
		return fmt.Sprintf("file %s on node %s", f.Path, f.Node)
	}
	if f.Group != "" {
		return fmt.Sprintf("group %q of topic %q on node %s", f.Group, *f.Topic, f.Node)
	}
	if _, ok := topics.GroupName(f.Receiver); ok { // a removed group, or an Ice subscriber
		return fmt.Sprintf("%q of topic %q on node %s", f.Receiver, *f.Topic, f.Node)
	}
	return fmt.Sprintf("receiver %q of topic %q on node %s", f.Receiver, *f.Topic, f.Node)
}

// eachFailed continues after a file's error, so that one receiver that is gone does not hold up the others. It returns the
// last error, and prints the earlier ones.
func eachFailed(ctx context.Context, s *command.Session, list api.FailedList, do func(api.FailedFile) error) (last error) {
	for _, f := range list.Files {
		err := do(f)
		if err == nil {
			continue
		}
		if last != nil {
			s.Warn("error", last)
		}
		last = fmt.Errorf("%s: %w", failedLabel(f), err)
		if ctx.Err() != nil {
			break
		}
	}
	return last
}

func showFailed(ctx context.Context, s *command.Session, _ *command.Call, list api.FailedList) error {
	return eachFailed(ctx, s, list, func(f api.FailedFile) error { return printFailedFile(ctx, s, f) })
}

// printFailedFile prints only complete lines, so that the output is a valid recording after an error too.
func printFailedFile(ctx context.Context, s *command.Session, f api.FailedFile) error {
	var pending []byte
	for last := f.From == f.To; !last; {
		part, err := s.Client.ReadFailed(ctx, f)
		if err != nil {
			return err
		}
		f.From += int64(len(part.Data))
		last = part.Last || f.From >= f.To
		if len(part.Data) == 0 && !last {
			return io.ErrUnexpectedEOF
		}

		pending = append(pending, part.Data...)
		if last && len(pending) > 0 && !bytes.HasSuffix(pending, []byte("\n")) {
			pending = append(pending, '\n')
		}
		complete := bytes.LastIndexByte(pending, '\n') + 1
		_, err = console.Fprintf(s.Out, "%s", s.Data(string(pending[:complete])))
		if err != nil {
			return err
		}
		pending = pending[complete:]
	}
	return nil
}

// warnOfReplay prints each warning of the listed files once.
func warnOfReplay(s *command.Session, list api.FailedList) {
	var warnings []string
	for _, f := range list.Files {
		if f.ReplayWarning != "" {
			warnings = append(warnings, f.ReplayWarning)
		}
	}
	slices.Sort(warnings)
	s.PrintWarnings(slices.Compact(warnings))
}

func replayFailed(ctx context.Context, s *command.Session, _ *command.Call, list api.FailedList) error {
	warnOfReplay(s, list)
	err := removeFailed(ctx, s, list, "replayed", s.Client.ReplayFailed)
	if refused, ok := errors.AsType[*api.Error](err); ok {
		switch refused.Kind {
		case api.NoSuchTopic, api.NoSubscriber, api.NoSuchLink:
			return fmt.Errorf("%w; bring it back, or use floe failed show and floe failed discard", err)
		}
	}
	return err
}

func discardFailed(ctx context.Context, s *command.Session, c *command.Call, list api.FailedList) error {
	show := func(s *command.Session) {
		for _, f := range list.Files {
			s.Linef("- %s: %s", api.Plural(f.Events, "failed event"), failedLabel(f))
		}
	}
	return s.RunFlow(c, command.Flow{
		Plan: func() (command.Preview, error) {
			return command.Preview{Value: list, Show: show, Consent: command.AskIf(len(list.Files) > 0)}, nil
		},
		Commit: func(bool) error { return removeFailed(ctx, s, list, "discarded", s.Client.DiscardFailed) },
	})
}

// removeFailed repeats a request until the listed events have left their files, and prints their number.
func removeFailed(ctx context.Context, s *command.Session, list api.FailedList, verb string,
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
	printErr := s.Print(map[string]int{verb: events}, func() { s.Linef("%s %s", verb, api.Plural(events, "event")) })
	return cmp.Or(err, printErr)
}
