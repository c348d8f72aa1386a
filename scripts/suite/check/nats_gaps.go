package check

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"floe/scripts/suite/history"
)

// brokenStreamText is part of the problem about the events that a broken stream between two nodes has lost.
const brokenStreamText = "events that were published on node"

// brokenStreamReport matches that problem for the nodes of a subscriber and a publisher.
func brokenStreamReport(subscriberNode, publisherNode string) *regexp.Regexp {
	return regexp.MustCompile(fmt.Sprintf("of node %s may have missed %s %s ",
		regexp.QuoteMeta(subscriberNode), brokenStreamText, regexp.QuoteMeta(publisherNode)))
}

// NATSGapsReported checks that floe status reported each gap: messages that a subscriber missed between two others of
// the same publisher. Both clients stayed connected throughout a gap, so no restart explains it.
//
// A new subscriber can get some of the messages that were in flight for an earlier one, so a message counts only if it was
// sent once the subscription was confirmed. The workload records its first delivery after that.
func NATSGapsReported(run NATSRun, notes []history.Event) Verdict {
	v := newVerdict(NATSGaps)
	sent := map[eventID]NATSRecord{}
	for _, r := range run.Records {
		if r.Subscriber == "" && !r.grouped() {
			sent[eventID{r.Publisher, r.Seq}] = r
		}
	}
	last, deliveries, gaps := map[stream]uint64{}, 0, 0
	confirmed := map[string]int64{}
	for _, r := range run.Records {
		if r.Subscriber == "" || r.grouped() {
			continue
		}
		if _, known := confirmed[r.Subscriber]; !known {
			confirmed[r.Subscriber] = r.Start
		}
		deliveries++
		k := stream{r.Subscriber, r.Publisher}
		previous := last[k]
		last[k] = max(previous, r.Seq)
		for seq := previous + 1; previous > 0 && seq < r.Seq; seq++ {
			missed, published := sent[eventID{r.Publisher, seq}]
			if !published || missed.Outcome != history.OK || missed.Start < confirmed[r.Subscriber] {
				continue
			}
			gaps++
			if !run.isGapReported(missed, r, notes) {
				v.addViolation("%s missed %q, sent at %.1f s, and no status reported that", r.Subscriber, missed.Payload(),
					secondsAt(missed.Start))
			}
			break
		}
	}
	v.summarize(deliveries, "%d deliveries with %d gaps", deliveries, gaps)
	return *v
}

// isGapReported reports whether a status named the loss of a message, or may have done so unseen. next is the delivery
// that ended the gap. The report ends with the subscriber's node.
func (run NATSRun) isGapReported(missed, next NATSRecord, notes []history.Event) bool {
	endsReport := func(f Fault) bool { return f.mayExit() && f.affects(next.Node) && f.End > next.End }
	report := brokenStreamReport(next.Node, missed.Node)
	return slices.ContainsFunc(run.Faults, endsReport) || slices.ContainsFunc(notes, func(e history.Event) bool {
		if e.Func != StatusNote || e.Time < missed.Start {
			return false
		}
		problems := strings.Join(e.Value.Problems, " ")
		return report.MatchString(problems) || strings.Contains(problems, "queued events were dropped")
	})
}
