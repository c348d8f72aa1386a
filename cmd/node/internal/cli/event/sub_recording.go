package event

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/go-json-experiment/json/jsontext"

	"floe/cmd/node/internal/cli/command"
	"floe/topics"
	"floe/topics/subject"
	"floe/transport/http/api"
	"floe/transport/http/client"
	"floe/transport/native"
)

// printRecording prints the recorded events that a subscription selects. An empty subscription selects all.
func (p *eventPrinter) printRecording(ctx context.Context, path string, to client.Subscription) error {
	for _, pattern := range to.Patterns {
		if !subject.ValidPattern(pattern) {
			return command.Usagef("%q is not a pattern", pattern)
		}
	}
	in := p.In
	if path != "-" {
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer f.Close()
		in = f
	} else if p.Shell {
		return command.ErrShellInput
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	seen := map[string]bool{} // the topics of the selected events
	input := readSteps(ctx, in, p.parseRecorded)
	for {
		var steps []replayStep
		select {
		case steps = <-input:
		case <-ctx.Done():
			return errInterrupted
		}
		for _, step := range steps {
			if step.err == io.EOF {
				return p.reportAbsent(to, seen)
			}
			if step.err != nil {
				return fmt.Errorf("line %d: %w", step.line, step.err)
			}
			line := api.Event{Missed: step.Missed, Gap: step.Gap}
			if step.event != nil && subscriptionSelects(to, step.event) {
				line.Received = asReceived(step.event)
				seen[step.event.Topic] = true
			}
			if err := p.printLine(line); err != nil || p.reachedLimit() {
				return err
			}
		}
	}
}

// reportAbsent names what a recording has no event for. That is an error if it has none of the named topics.
func (p *eventPrinter) reportAbsent(to client.Subscription, seen map[string]bool) error {
	if len(to.Patterns) > 0 && len(seen) == 0 {
		p.notice("no event of the recording matches")
	}
	for _, topic := range to.Topics {
		if seen[topic] {
			continue
		}
		text := fmt.Sprintf("the recording has no event of topic %q", topic)
		if len(seen) == 0 {
			return errors.New(text)
		}
		p.notice(text)
	}
	return nil
}

// parseRecorded is like recording.parse, but keeps the copies from links and all recorded fields.
func (p *eventPrinter) parseRecorded(text []byte) (replayStep, error) {
	line, step, err := startStep(text)
	if line == nil {
		return step, err
	}
	ev, hasPayload := &line.Publish, line.hasPayload()
	if isEvent := hasPayload || ev.Args != nil || ev.Operation != "" || line.Topic != nil || ev.Subject != ""; !isEvent {
		if step.losses == (losses{}) {
			return step, errors.New("the line has no event")
		}
		return step, nil
	}
	ev.Topic = *cmp.Or(line.Topic, &ev.Subject)
	step.event = ev
	if hasPayload {
		ev.Args = nil
	}
	if ev.Args == nil {
		return step, nil
	}
	if p.definitions == nil { // an edited line can have white space, which a terminal would get escaped
		return step, (*jsontext.Value)(&ev.Args).Compact()
	}

	args := ev.Args
	ev.Args = nil
	return step, setArgs(ev, p.definitions, args)
}

func subscriptionSelects(to client.Subscription, ev *api.Publish) bool {
	if len(to.Patterns) == 0 {
		return len(to.Topics) == 0 || slices.Contains(to.Topics, ev.Topic)
	}
	name := []byte(ev.Subject)
	if ev.Subject == "" {
		name = subject.Append(nil, ev.Topic)
	}
	return slices.ContainsFunc(to.Patterns, func(pattern string) bool { return subject.Matches(pattern, name) })
}

func asReceived(ev *api.Publish) *api.Received {
	r := &api.Received{Topic: ev.Topic, Subject: ev.Subject, Operation: cmp.Or(ev.Operation, native.DefaultOperation),
		Cost: topics.ParseCost([]byte(ev.Context["cost"])), Context: ev.Context, RawContext: ev.RawContext,
		Data: ev.Data, Encapsulation: ev.Encapsulation, Mode: ev.Mode, Time: ev.Time, Via: ev.Via, Args: ev.Args}
	if ev.Cost != nil {
		r.Cost = *ev.Cost
	}
	if len(ev.Data) == 0 && ev.Args == nil {
		r.Data = []byte(ev.Text)
	}
	return r
}
