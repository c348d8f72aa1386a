package cli

import (
	"context"
	"errors"
	"io"
	"strings"
	"time"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/graph"
	"floe/transport/http/api"
	"floe/transport/http/script"
)

// maxAhead is the number of commands that are read ahead, and so the most that one request holds.
const maxAhead = 256

// scriptLine is a command of a script, or the error that took its place.
type scriptLine struct {
	script.Command
	err error
}

// lookahead reads a script in the background, so that the shell can see the following commands without waiting for
// input that has not been written yet.
type lookahead struct {
	read    <-chan scriptLine // closed at the end of the script
	pending []scriptLine      // received from read, and not run yet
}

// newLookahead starts reading. It stops once ctx is done and the current read has returned.
func newLookahead(ctx context.Context, in io.Reader) *lookahead {
	read := make(chan scriptLine, maxAhead)
	go func() {
		defer close(read)
		for r := script.NewReader(in); ctx.Err() == nil; {
			c, err := r.Next()
			if errors.Is(err, io.EOF) {
				return
			}
			bad, syntax := errors.AsType[*script.Error](err)
			if syntax {
				c.Line = bad.Line
			}
			select {
			case read <- scriptLine{c, err}:
			case <-ctx.Done():
			}
			if err != nil && !syntax {
				return
			}
		}
	}()
	return &lookahead{read: read}
}

// peek returns up to limit of the next commands, and waits only for the first. It returns none at the end of the
// script, or if ctx is done.
func (l *lookahead) peek(ctx context.Context, limit int) []scriptLine {
	for len(l.pending) == 0 || len(l.pending) < limit && len(l.read) > 0 {
		select {
		case line, ok := <-l.read:
			if !ok {
				return nil
			}
			l.pending = append(l.pending, line)
		case <-ctx.Done():
			return nil
		}
	}
	return l.pending[:min(limit, len(l.pending))]
}

// runScript runs a script. The first failed command decides the exit code.
func (sh *shell) runScript(ctx context.Context, in io.Reader) error {
	reading, stopReading := context.WithCancel(ctx)
	defer stopReading()
	ahead := newLookahead(reading, in)
	for limit := 1; ctx.Err() == nil && (sh.code == 0 || !sh.stop); {
		lines := ahead.peek(ctx, limit)
		if len(lines) == 0 {
			break
		}
		start := time.Now()
		errs := sh.runLines(ctx, lines)
		if errors.Is(errs[0], errQuit) {
			break
		}
		limit = nextLimit(len(errs), time.Since(start), sh.session.Config.Timeout)
		for i, err := range errs {
			sh.session.Line = lines[i].Line
			if fatal := sh.report(err); fatal != nil {
				return fatal
			}
			if err != nil {
				limit = 1
			}
		}
		ahead.pending = ahead.pending[len(errs):]
	}
	if ctx.Err() != nil {
		stopped := errors.New("stopped: the rest of the script was not run")
		if sh.code == 0 {
			return command.Failure(stopped)
		}
		sh.session.Line = 0
		sh.session.Warn("error", stopped)
	}
	if sh.code != 0 {
		return &command.ExitError{Code: sh.code}
	}
	return nil
}

// nextLimit returns how many commands the next request may hold, after one that ran the given number. The limit grows
// gradually, because the commands after a failed one are sent in vain. It halves after a slow request, because the
// commands share one timeout.
func nextLimit(ran int, took, timeout time.Duration) int {
	if took > timeout/8 {
		return max(ran/2, 1)
	}
	return min(2*ran, maxAhead)
}

// runLines runs the first few commands, at least one, and returns an error or nil for each. Consecutive commands that
// create one topic each share a request, and so do those that link and unlink local topics.
func (sh *shell) runLines(ctx context.Context, lines []scriptLine) []error {
	sh.session.Line = lines[0].Line
	if lines[0].err != nil {
		return []error{lines[0].err}
	}
	// An interrupt lets the request finish, so that its lines get their true results.
	var errs []error
	if names := sh.createdNames(ctx, lines); len(names) > 1 {
		errs = sh.session.Client.CreateEach(context.WithoutCancel(ctx), names)
	} else if changes := sh.linkChanges(ctx, lines); len(changes) > 1 {
		errs = sh.session.Client.ChangeLinks(context.WithoutCancel(ctx), changes)
	}
	if errs == nil {
		return []error{sh.execute(ctx, lines[0].Command)}
	}
	for i, err := range errs {
		if err != nil {
			errs[i] = command.Failure(sh.commands[lines[i].Words[0].Text].WithHint(sh.session, nil, graph.WithReplaceHint(err)))
		}
	}
	return errs
}

// linkChanges returns the changes of the leading link and unlink lines, if they can share a request.
func (sh *shell) linkChanges(ctx context.Context, lines []scriptLine) (changes []api.Change) {
	if len(lines) < 2 {
		return nil
	}
	for _, line := range lines {
		if line.err != nil || line.Words[0] != (script.Word{Text: "link"}) && line.Words[0] != (script.Word{Text: "unlink"}) {
			break
		}
		op := line.Words[0].Text
		call, _, err := sh.parse(ctx, sh.commands[op], line.Words[1:])
		if err != nil || call.DryRun() || sh.session.Asks(call) {
			break
		}
		req, err := graph.LinkRequest(call)
		mayBeRemote := strings.Contains(req.To, "/") || strings.HasPrefix(req.To, api.ToMessages+":")
		if err != nil || req.Messages || req.Cluster != "" || req.At != "" || mayBeRemote {
			break
		}
		if req.Replace {
			op = "cost"
		}
		changes = append(changes, api.Change{Op: op, From: req.From, To: req.To, Cost: req.Cost})
	}
	return changes
}

// createdNames returns the topics of the leading lines that have the form "create TOPIC", if they can share a
// request.
func (sh *shell) createdNames(ctx context.Context, lines []scriptLine) (names []string) {
	if len(lines) < 2 {
		return nil
	}
	for _, line := range lines {
		if len(line.Words) != 2 || line.Words[0] != (script.Word{Text: "create"}) ||
			strings.HasPrefix(line.Words[1].Text, "--") {
			break
		}
		call, _, err := sh.parse(ctx, sh.commands["create"], line.Words[1:])
		if err != nil {
			break
		}
		names = append(names, call.Args[0])
	}
	return names
}
