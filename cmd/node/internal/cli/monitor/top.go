package monitor

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"os"
	"strconv"
	"strings"
	"sync"
	"text/tabwriter"
	"time"

	"github.com/spf13/pflag"
	"golang.org/x/term"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/cmd/node/internal/cli/flagvalue"
	"floe/transport/http/api"
	"floe/transport/http/script"
)

// TopCommands returns floe top.
func TopCommands() []*command.Spec {
	return []*command.Spec{
		{Name: "top", HasJSON: true, Shell: true,
			Short: "show events and messages per second, by topic, link, endpoint and route",
			Long: `Show the cluster's events and messages per second by topic, link, endpoint and
route, busiest first, with the leader and any problems. On a terminal the screen
refreshes until Ctrl-C. Elsewhere, and in floe admin, one sample is printed unless
--count is given.

PUBLISHED counts events published on a topic, and ARRIVED those that arrived over
links or as messages. Their sum ranks the topics.

OFFERED counts each event once per receiver: a subscriber, a floe sub,
a link to another cluster, or an endpoint. Of those, DELIVERED were sent
and DROPPED are lost. FORWARDED counts events that crossed a link, and MESSAGES
those relayed by a route. Two columns are not rates: QUEUED is the current
backlog. FAILING counts the unreachable subscribers and links, and the queue
groups that lack a worker or repeat an event. Backlogs older than a second are
listed with their size and age. A dash, or null in JSON, is a rate that is unknown.`,
			Flags: func(f *pflag.FlagSet) {
				f.Var(flagvalue.Duration(time.Second), "interval", "time between samples")
				f.Var(flagvalue.Number(0, 0, math.MaxInt32), "count", "exit after this many samples; 0: never")
				f.Bool("once", false, "exit after one sample")
				f.Var(flagvalue.Number(10, 1, math.MaxInt32), "rows", "maximum rows of each kind")
			},
			Example: "floe top\nfloe top --once --interval 10s",
			Run:     runTop},
	}
}

// topRates holds the rates per second between two samples. It is the JSON output of floe top.
type topRates struct {
	Seconds   float64        `json:"seconds"`
	Nodes     []string       `json:"nodes"`
	Missing   []string       `json:"missing"`
	Leader    string         `json:"leader"`
	Problems  []string       `json:"problems"`
	Events    rates          `json:"events"`
	Messages  rates          `json:"messages"`
	Topics    []topicRate    `json:"topics"`
	Subjects  subjectRate    `json:"subjects"`
	Links     []linkRate     `json:"links"`
	Endpoints []endpointRate `json:"endpoints"`
	Routes    []routeRate    `json:"routes"`

	WithLegend bool          `json:"-"`
	Backlogs   []api.Backlog `json:"backlogs"`
}

// perSecond is a rate, or unknown. JSON has null for the latter, and text a dash.
type perSecond float64

// unknown is the rate of a counter that was not in both samples, or that was summed over different nodes.
const unknown perSecond = -1

func (p perSecond) String() string {
	if p == unknown {
		return "-"
	}
	return strconv.FormatFloat(float64(p), 'f', 1, 64)
}

// MarshalJSON implements [json.Marshaler].
func (p perSecond) MarshalJSON() ([]byte, error) {
	if p == unknown {
		return []byte("null"), nil
	}
	return json.Marshal(float64(p))
}

func (p perSecond) plus(other perSecond) perSecond {
	if p == unknown || other == unknown {
		return unknown
	}
	return p + other
}

// rates holds rates per second, except for Queued, which is the current backlog.
type rates struct {
	Offered   perSecond `json:"offered"`
	Delivered perSecond `json:"delivered"`
	Dropped   perSecond `json:"dropped"`
	Queued    uint64    `json:"queued"`
}

type topicRate struct {
	Name      string    `json:"name"`
	Published perSecond `json:"published"`
	Arrived   perSecond `json:"arrived"`
	rates
	Failing int `json:"failing"`

	recent uint64 // see api.TopicTraffic
}

// subjectRate sums the subjects that name no topic.
type subjectRate struct {
	Published perSecond `json:"published"`
	rates
}

type linkRate struct {
	From      string    `json:"from"`
	To        string    `json:"to"`
	Forwarded perSecond `json:"forwarded"`
}

type endpointRate struct {
	Name string `json:"name"`
	rates
	Dead bool `json:"dead"`
}

// routeRate is the rate of the routes for one message type and subscription id (-1 for none).
type routeRate struct {
	MType    int32     `json:"mtype"`
	SubID    int32     `json:"subid"`
	Messages perSecond `json:"messages"`
}

// frequent is the longest interval within which api.TopicTraffic.Recent covers all events.
const frequent = 2 * time.Second

func runTop(ctx context.Context, s *command.Session, c *command.Call) error {
	limit := c.Number("count")
	switch {
	case c.Bool("once") && c.Flags.Changed("count"):
		return command.Usagef("--once and --count are mutually exclusive")
	case s.Shell && c.Flags.Changed("count") && limit == 0:
		return command.Usagef("in the shell `top' needs a --count above 0")
	case c.Bool("once"), !c.Flags.Changed("count") && (s.Shell || !console.WritesToTerminal(s.Out)):
		limit = 1
	}
	interval := c.Duration("interval")
	if interval <= 0 {
		return command.Usagef("--interval must be above 0, such as 1s")
	}
	prev, err := takeSample(ctx, s, s.Client.Top)
	read := s.Client.Top
	// A rate needs its topic in both samples. Frequent ones catch up with a topic that becomes busy, but others would miss it.
	if err == nil && prev.top.Truncated && (limit == 1 || interval > frequent) {
		read = s.Client.WideTop
		prev, err = takeSample(ctx, s, read)
	}
	if err != nil {
		return err
	}
	for n := int64(0); limit == 0 || n < limit; n++ {
		select {
		case <-time.After(interval):
		case <-ctx.Done():
			return nil // stopped by the user
		}
		now, err := takeSample(ctx, s, read)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return err
		}
		r := ratesOf(prev.top, now.top, now.at.Sub(prev.at))
		r.Leader, r.Problems, r.Backlogs = now.status.Leader, now.status.Problems, backlogsOf(now.status)
		if err := showRates(s, r, int(c.Number("rows")), limit != 1); err != nil {
			return err
		}
		prev = now
	}
	return nil
}

// topSample is one sample of the cluster's counters and status.
type topSample struct {
	top    api.Top
	at     time.Time // when top was received
	status api.Status
}

// takeSample requests the counters and the status concurrently, as each request may wait for an unresponsive node.
func takeSample(ctx context.Context, s *command.Session, read func(context.Context) (api.Top, error)) (sample topSample, err error) {
	var wg sync.WaitGroup
	var statusErr error
	wg.Go(func() { sample.status, statusErr = s.Client.Status(ctx) })
	sample.top, err = read(ctx)
	sample.at = time.Now()
	wg.Wait()
	return sample, cmp.Or(err, statusErr)
}

// cut keeps only the first rows of each kind.
func (r *topRates) cut(rows int) {
	r.Topics = r.Topics[:min(rows, len(r.Topics))]
	r.Links = r.Links[:min(rows, len(r.Links))]
	r.Endpoints = r.Endpoints[:min(rows, len(r.Endpoints))]
	r.Backlogs = r.Backlogs[:min(rows, len(r.Backlogs))]
	r.Routes = r.Routes[:min(rows, len(r.Routes))]
}

// clearScreen moves the cursor to the top left and erases the screen.
const clearScreen = "\x1b[H\x1b[J"

// showRates prints one sample. If live is true, it fits the output to the terminal's current size.
func showRates(s *command.Session, r topRates, rows int, live bool) error {
	r.cut(rows)
	if s.JSON {
		return s.PrintJSONLine(r)
	}
	r.WithLegend = console.WritesToTerminal(s.Out)
	text := r.text() + "\n"
	if width, height := screenSize(s.Out); live && width > 0 && height > 1 {
		text = r.fitted(width, height-1) // leave the last line for the cursor
	}
	if console.WritesToTerminal(s.Out) {
		text = clearScreen + text
	}
	_, err := io.WriteString(s.Out, text) // a single write avoids flicker
	return err
}

// screenSize returns the size of a terminal in characters, or zeros if it is unknown.
func screenSize(out io.Writer) (width, height int) {
	if f, ok := out.(*os.File); ok {
		width, height, _ = term.GetSize(int(f.Fd()))
	}
	return width, height
}

// fitted returns the text with as many rows of each kind as fit on the screen. If even one row of each does not fit, it
// truncates the text.
func (r *topRates) fitted(width, height int) string {
	for rows := height; ; rows-- {
		r.cut(rows)
		text, end, used := r.text(), 0, 0
		for line := range strings.Lines(text) {
			// Count wrapped lines. The length in bytes is an upper limit of the display width.
			if used += 1 + max(0, len(line)-2)/width; used <= height {
				end += len(line)
			}
		}
		if used <= height || rows == 1 {
			return text[:end]
		}
	}
}

func (r *topRates) text() string {
	var b strings.Builder
	r.write(&b)
	return b.String()
}

// shownProblems limits the number of problems that floe top prints.
const shownProblems = 3

func (r *topRates) write(to io.Writer) {
	missing := ""
	if len(r.Missing) > 0 {
		missing = "; no answer from " + strings.Join(r.Missing, ", ")
	}
	console.Fprintf(to, "%s  leader %s  nodes %s%s\n",
		time.Now().Format(time.TimeOnly), cmp.Or(r.Leader, "none"), strings.Join(r.Nodes, ", "), missing)
	for _, p := range r.Problems[:min(len(r.Problems), shownProblems)] {
		console.Fprintf(to, "problem: %s\n", p)
	}
	if more := len(r.Problems) - shownProblems; more > 0 {
		console.Fprintf(to, "and %d more: floe status lists all\n", more)
	}
	fmt.Fprintln(to)
	w := tabwriter.NewWriter(to, 0, 8, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(w, "PER SECOND\tOFFERED\tDELIVERED\tDROPPED\tQUEUED\t")
	console.Fprintf(w, "events\t%s\n", r.Events.cells())
	console.Fprintf(w, "messages\t%s\n", r.Messages.cells())
	_ = w.Flush() // writes to memory, so it cannot fail
	table(to, "\nPUBLISHED\tARRIVED\tOFFERED\tDELIVERED\tDROPPED\tQUEUED\tFAILING\t  TOPIC", r.Topics,
		func(t topicRate) string {
			return console.Sprintf("%s\t%s\t%s%d\t  %s", t.Published, t.Arrived, t.cells(), t.Failing, script.QuoteTopic(t.Name))
		})
	if r.Subjects != (subjectRate{}) {
		table(to, "\nPUBLISHED\tOFFERED\tDELIVERED\tDROPPED\tQUEUED\t  SUBJECTS", []subjectRate{r.Subjects},
			func(s subjectRate) string {
				return console.Sprintf("%s\t%s  all that name no topic", s.Published, s.cells())
			})
	}
	writeBacklogs(to, r.Backlogs)
	table(to, "\nFORWARDED\t  LINK", r.Links, func(l linkRate) string {
		return console.Sprintf("%s\t  %s to %s", l.Forwarded, script.QuoteTopic(l.From), l.To)
	})
	table(to, "\nOFFERED\tDELIVERED\tDROPPED\tQUEUED\t  ENDPOINT", r.Endpoints, func(e endpointRate) string {
		dead := ""
		if e.Dead {
			dead = ", skipped as unreachable"
		}
		return console.Sprintf("%s  %s%s", e.cells(), e.Name, dead)
	})
	table(to, "\nMESSAGES\t  ROUTE", r.Routes, func(r routeRate) string {
		if r.SubID == -1 {
			return console.Sprintf("%s\t  type %d", r.Messages, r.MType)
		}
		return console.Sprintf("%s\t  type %d, sub id %d", r.Messages, r.MType, r.SubID)
	})
	if r.WithLegend {
		fmt.Fprint(to, topLegend)
	}
}

// topLegend explains the columns whose names do not.
const topLegend = `
OFFERED: once for each receiver. ARRIVED: over links, or as RMR messages.
QUEUED: waiting now. FAILING: receivers with errors. More: floe top --help
`

func (r rates) cells() console.Verbatim {
	return console.Verbatim(console.Sprintf("%s\t%s\t%s\t%d\t", r.Offered, r.Delivered, r.Dropped, r.Queued))
}

// table writes a right-aligned table, or nothing if there are no rows.
func table[E any](to io.Writer, head string, all []E, row func(E) string) {
	if len(all) == 0 {
		return
	}
	w := tabwriter.NewWriter(to, 0, 8, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(w, head)
	for _, e := range all {
		fmt.Fprintln(w, row(e))
	}
	_ = w.Flush()
}
