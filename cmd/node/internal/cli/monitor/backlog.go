package monitor

import (
	"cmp"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/transport/http/api"
	"floe/transport/http/script"
)

const (
	// backlogAge is the minimum age, in seconds, of a backlog in text output. Younger backlogs are normal.
	backlogAge = 1
	// statusBacklogs limits the number of backlogs that floe status prints.
	statusBacklogs = 20
)

// backlogsOf returns the backlogs of all nodes, largest first.
func backlogsOf(st api.Status) []api.Backlog {
	all := []api.Backlog{}
	for _, n := range st.Nodes {
		if n.Queues != nil {
			all = append(all, n.Queues.Backlogs...)
		}
	}
	all = slices.DeleteFunc(all, func(b api.Backlog) bool { return b.OldestSeconds < backlogAge && b.SpooledBytes == 0 })
	slices.SortStableFunc(all, func(a, b api.Backlog) int { return cmp.Compare(b.Bytes, a.Bytes) })
	return all
}

// printBacklogs prints the largest backlogs and their nodes' budgets, if there are any.
func printBacklogs(s *command.Session, st api.Status) {
	all := backlogsOf(st)
	if len(all) == 0 {
		return
	}
	s.Linef("\nbacklogs:")
	more := max(0, len(all)-statusBacklogs)
	for _, n := range st.Nodes {
		if q := n.Queues; q != nil && len(q.Backlogs) > 0 {
			more += q.More
			s.Linef("  node %s uses %s of %s queue memory and %s of %s spool", n.ID, humanize.IBytes(uint64(q.MemoryBytes)),
				humanize.IBytes(uint64(q.MemoryLimit)), humanize.IBytes(uint64(q.SpoolBytes)), humanize.IBytes(uint64(q.SpoolLimit)))
		}
	}
	writeBacklogs(s.Out, all[:min(len(all), statusBacklogs)])
	if more > 0 {
		s.Linef("  and %d more; see floe clients --sort backlog", more)
	}
}

func writeBacklogs(to io.Writer, all []api.Backlog) {
	table(to, "\nEVENTS\tSIZE\tON DISK\tAGE\tNODE\t  BACKLOG", all, func(b api.Backlog) string {
		return console.Sprintf("%d\t%s\t%s\t%s\t%s\t  %s",
			b.Events, humanize.IBytes(uint64(b.Bytes)), humanize.IBytes(uint64(b.SpooledBytes)),
			backlogAgeText(b.OldestSeconds), b.Node, backlogOwner(b))
	})
}

// backlogOwner names the receiver of a backlog.
func backlogOwner(b api.Backlog) string {
	if b.Kind == "link" {
		return "link " + script.QuoteTopic(b.Topic) + " to " + b.Receiver
	}
	whose := b.Kind + " " + quoteIdentity(b.Receiver)
	if b.Kind != "node" && (b.Kind != "stream" || b.Topic != "") {
		whose += " of " + script.QuoteTopic(b.Topic)
	}
	switch {
	case b.Name != "":
		whose += " (" + b.Name + " at " + b.Address + ")"
	case b.Address != "":
		whose += " (at " + b.Address + ")"
	}
	return whose
}

// quoteIdentity quotes an identity of the form CATEGORY/NAME if it is not one word.
func quoteIdentity(identity string) string {
	if identity == "" || strings.ContainsAny(identity, ` "'`) {
		return strconv.Quote(identity)
	}
	return identity
}

func backlogAgeText(seconds float64) string { return (time.Duration(seconds) * time.Second).String() }

// printBacklog prints a subscriber's backlog, if any, to stderr, so that stdout keeps the format of icestormadmin.
func printBacklog(s *command.Session, sub api.Subscriber) {
	if f := sub.Figures; f != nil && (f.OldestSeconds >= backlogAge || f.SpooledBytes > 0) {
		console.Fprintf(s.Err, "\t  backlog of %s: %d queued, %s (%s on disk), oldest %s\n", subscriberName(sub),
			f.Queued, humanize.IBytes(uint64(f.QueuedBytes)), humanize.IBytes(uint64(f.SpooledBytes)), backlogAgeText(f.OldestSeconds))
	}
}
