package event

import (
	"context"
	"errors"
	"fmt"
	"io"

	"floe/cmd/node/internal/cli/command"
	"floe/transport/http/api"
	"floe/transport/textfile"
)

// publishLines publishes each line of stdin as an event. All fields but the payload come from template.
func publishLines(ctx context.Context, s *command.Session, template api.Publish) error {
	publisher, err := s.Client.NewPublisher(ctx, template)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	next := readLines(ctx, s.In)
	var lines [][]byte
	sent, unknown := 0, 0
	for err == nil {
		if len(lines) == 0 {
			lines, err = next()
			continue
		}
		var n int
		// Finish the request after an interrupt, so that the reported line count is exact.
		n, err = publisher.Publish(context.WithoutCancel(ctx), lines)
		if failed, ok := errors.AsType[*api.Error](err); ok && failed.Kind == api.UnknownOutcome {
			s.Warn("warning", fmt.Errorf("%s: %w", lineRange(sent+1, sent+n), err))
			unknown, err = unknown+n, nil
		}
		sent, lines = sent+n, lines[n:]
	}
	if !errors.Is(err, io.EOF) {
		return fmt.Errorf("line %d and later lines were not published: %w", sent+1, err)
	}
	if unknown > 0 {
		message := fmt.Sprintf("%d of %s may not have been published", unknown, api.Plural(sent, "line"))
		return &api.Error{Kind: api.UnknownOutcome, Message: message}
	}
	return nil
}

func lineRange(first, last int) string {
	if first == last {
		return fmt.Sprint("line ", first)
	}
	return fmt.Sprintf("lines %d to %d", first, last)
}

// readLines reads in the background, because a read of stdin cannot be interrupted. next waits for more lines, and
// returns all that have arrived, or io.EOF after the last.
func readLines(ctx context.Context, in io.Reader) (next func() ([][]byte, error)) {
	batches, end := make(chan [][]byte, readAhead), make(chan error, 1)
	go func() {
		defer close(batches)
		for lines, err := range textfile.Lines(in, command.PayloadLimit) {
			if err != nil {
				end <- err
				return
			}
			select {
			case batches <- lines:
			case <-ctx.Done():
				end <- errInterrupted
				return
			}
		}
		end <- io.EOF
	}()
	return func() ([][]byte, error) {
		if ctx.Err() != nil {
			return nil, errInterrupted
		}
		select {
		case lines, more := <-batches:
			if !more {
				return nil, <-end
			}
			for range len(batches) {
				lines = append(lines, <-batches...)
			}
			return lines, nil
		case <-ctx.Done():
			return nil, errInterrupted
		}
	}
}
