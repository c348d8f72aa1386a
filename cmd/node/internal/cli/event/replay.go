package event

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"strconv"
	"time"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/cmd/node/internal/cli/flagvalue"
	"floe/transport/http/api"
	"floe/transport/slice"
	"floe/transport/textfile"
)

const (
	// recordedLineLimit admits the largest event in base64, together with its values.
	recordedLineLimit = 128 << 20
	// readAhead is how many reads are parsed in advance. Together they about fill one request.
	readAhead = 3
	// logInterval is the time between lines of progress if stderr is not a terminal.
	logInterval = 5 * time.Second
)

var errInterrupted = errors.New("interrupted")

func parseSpeed(text string) (float64, error) {
	if text == "max" {
		return math.Inf(1), nil
	}
	if speed, err := strconv.ParseFloat(text, 64); err == nil && speed > 0 {
		return speed, nil
	}
	return 0, fmt.Errorf("%q is neither max nor a number above 0", text)
}

func newSpeed() *flagvalue.Checked {
	return &flagvalue.Checked{Kind: "speed", Text: "1", Check: func(text string) (string, error) {
		_, err := parseSpeed(text)
		return text, err
	}}
}

func runReplay(ctx context.Context, s *command.Session, c *command.Call, definitions *slice.Selection) error {
	for _, name := range []string{"op", "cost", "context", "ice-string", "lines"} {
		if c.Flags.Changed(name) {
			return command.Usagef("--replay publishes events as they were recorded, and takes no --%s", name)
		}
	}
	if len(c.Args) == 2 {
		return command.Usagef("--replay takes no DATA")
	}
	source := recording{definitions: definitions, nodeEncodes: c.Bool("args"), sources: map[string]bool{}}
	source.speed, _ = parseSpeed(c.Text("speed")) // validated when it was set
	if len(c.Args) == 1 || c.Bool("subject") {
		target, err := targetOf(c)
		if err != nil {
			return err
		}
		source.redirect = &target
	}
	r, in := replay{Session: s, verbose: true, terminal: console.WritesToTerminal(s.Err)}, s.In
	if path := c.Text("replay"); path != "-" {
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer f.Close()
		in = f
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
			// A recorder that is still running appends the replayed events, which would otherwise loop forever.
			r.size, in = info.Size(), io.LimitReader(f, info.Size())
		}
	} else if s.Shell {
		return command.ErrShellInput
	}
	return r.connectAndRun(ctx, in, source.parse)
}

// replayStep is what one line of input stands for.
type replayStep struct {
	event  *api.Publish  // nil if there is nothing to publish
	due    time.Duration // counted from the first event
	isCopy bool
	losses

	line   int
	offset int64 // roughly, of the line's end in the file
	err    error // ends the input; io.EOF at its end
}

// readSteps parses in the background, while the previous lines are published. A read of stdin cannot be interrupted, so
// nothing waits for the goroutine.
func readSteps(ctx context.Context, in io.Reader, parse func([]byte) (replayStep, error)) <-chan []replayStep {
	out := make(chan []replayStep, readAhead)
	send := func(steps ...replayStep) bool {
		select {
		case out <- steps:
			return true
		case <-ctx.Done():
			return false
		}
	}
	go func() {
		var read, before int64
		number := 1
		for lines, err := range textfile.Lines(io.TeeReader(in, console.CountingWriter(func(n int) { read += int64(n) })), recordedLineLimit) {
			steps := make([]replayStep, 0, len(lines))
			for i, text := range lines {
				var step replayStep
				if step, err = parse(text); err != nil {
					break
				}
				step.line, step.offset = number, before+(read-before)*int64(i+1)/int64(len(lines))
				steps, number = append(steps, step), number+1
			}
			if before = read; err != nil {
				steps = append(steps, replayStep{line: number, err: err})
			}
			if !send(steps...) || err != nil {
				return
			}
		}
		send(replayStep{line: number, err: io.EOF})
	}()
	return out
}

// replay publishes events, each when it is due.
type replay struct {
	*command.Session
	publish  func(context.Context, []api.Publish) (int, error)
	verbose  bool // show progress and a summary
	terminal bool
	size     int64 // of the input; 0 if unknown

	begun, shown                     time.Time
	drawn                            bool
	done                             replayStep // the last that is finished
	published, unknown, copies, gaps int
	missed                           uint64
}

func (r *replay) connectAndRun(ctx context.Context, in io.Reader, parse func([]byte) (replayStep, error)) error {
	publisher, err := r.Client.NewEventPublisher(ctx)
	if err != nil {
		return err
	}
	r.publish = publisher.Publish
	return r.run(ctx, in, parse)
}

func (r *replay) run(ctx context.Context, in io.Reader, parse func([]byte) (replayStep, error)) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	input := readSteps(ctx, in, parse)
	r.shown = time.Now()
	for steps := []replayStep(nil); err == nil; r.showProgress() {
		switch {
		case ctx.Err() != nil:
			err = errInterrupted
		case len(steps) == 0:
			select {
			case steps = <-input:
				for range len(input) {
					steps = append(steps, <-input...)
				}
			case <-time.After(console.RedrawInterval):
			case <-ctx.Done():
			}
		case steps[0].err != nil:
			err = steps[0].err
		case r.until(steps[0]) > 0:
			select {
			case <-time.After(min(r.until(steps[0]), console.RedrawInterval)):
			case <-ctx.Done():
			}
		default:
			steps, err = r.publishDue(ctx, steps)
		}
	}
	return r.finish(err)
}

// until returns the time until a step is due. Times count from the first event, so that delays do not add up.
func (r *replay) until(step replayStep) time.Duration {
	if step.event == nil {
		return 0
	}
	if r.begun.IsZero() {
		r.begun = time.Now()
	}
	return step.due - time.Since(r.begun)
}

// publishDue publishes one batch of the steps that are due, and returns the others.
func (r *replay) publishDue(ctx context.Context, steps []replayStep) (_ []replayStep, err error) {
	due := 0
	for due < len(steps) && steps[due].err == nil && r.until(steps[due]) <= 0 {
		due++
	}
	events, positions := make([]api.Publish, 0, due), make([]int, 0, due+1)
	for i, step := range steps[:due] {
		if step.event != nil {
			events, positions = append(events, *step.event), append(positions, i)
		}
	}
	n := 0
	if len(events) > 0 {
		n, err = r.publish(context.WithoutCancel(ctx), events) // finish after an interrupt, so that the count is exact
	}
	if failed, ok := errors.AsType[*api.Error](err); ok && failed.Kind == api.UnknownOutcome && n > 0 {
		r.erase()
		r.Warn("warning", fmt.Errorf("%s: %w", lineRange(steps[positions[0]].line, steps[positions[n-1]].line), err))
		r.unknown, err = r.unknown+n, nil
	} else {
		r.published += n
	}
	finished := append(positions, due)[n]
	for _, r.done = range steps[:finished] {
		if r.missed += r.done.Missed; r.done.Gap != "" {
			r.gaps++
		}
		if r.done.isCopy {
			r.copies++
		}
	}
	return steps[finished:], err
}

func (r *replay) showProgress() {
	interval, format := logInterval, "%s\n"
	if r.terminal {
		interval, format = console.RedrawInterval, "\r\x1b[K%s\r"
	}
	if !r.verbose || time.Since(r.shown) < interval {
		return
	}
	text := api.Plural(r.published, "event") + " published so far"
	if r.size > 0 {
		text += fmt.Sprintf(", %d %% of %s", min(100, r.done.offset*100/r.size), console.SizeText(r.size))
	}
	console.Fprintf(r.Err, format, text)
	r.shown, r.drawn = time.Now(), r.terminal
}

func (r *replay) erase() {
	if r.drawn {
		fmt.Fprint(r.Err, "\r\x1b[K")
		r.drawn = false
	}
}

// finish reports the result, given the error that ended the replay.
func (r *replay) finish(err error) error {
	r.erase()
	if r.missed > 0 {
		console.Fprintf(r.Err, "warning: the recording missed %s\n", api.Plural(int(r.missed), "event"))
	}
	if r.gaps > 0 {
		console.Fprintf(r.Err, "warning: the recording has %s, where events may be missing\n", api.Plural(r.gaps, "gap"))
	}
	summary := "published " + api.Plural(r.published, "event")
	if r.unknown > 0 {
		summary += fmt.Sprintf(", and perhaps %d more", r.unknown)
	}
	switch {
	case err != io.EOF: // not errors.Is: a broken connection may wrap io.EOF
		return fmt.Errorf("line %d: %w; before that line, %s", r.done.line+1, err, summary)
	case r.unknown > 0:
		return &api.Error{Kind: api.UnknownOutcome, Message: summary}
	case r.copies > 0:
		summary += fmt.Sprintf("; skipped %s that links had copied", api.Plural(r.copies, "event"))
	}
	if r.verbose {
		console.Fprintf(r.Err, "%s\n", summary)
	}
	return nil
}
