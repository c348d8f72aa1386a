package check

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"floe/scripts/suite/history"
)

// The subjects of the nats workload.
const (
	NATSTopic   = "nats.topic"   // has a topic, and a subscriber on every node
	NATSPlain   = "nats.plain"   // has no topic, and a subscriber on every node
	NATSQueue   = "nats.queue"   // has a queue group with a member on two of three nodes
	NATSRequest = "nats.request" // like NATSQueue, and the members reply
)

// NATSRecord is one line of nats.jsonl: a published message, or a delivery if Subscriber is set.
type NATSRecord struct {
	// Publisher and Subscriber identify connections. Node is the node of the client that wrote the record.
	Publisher  string `json:"pub"`
	Subscriber string `json:"sub,omitempty"`
	Node       string `json:"node"`
	Seq        uint64 `json:"seq"`
	Subject    string `json:"subject"`
	// Outcome is OK if the node confirmed a flush after the message, or if a request got its Reply.
	Outcome history.Type `json:"t,omitempty"`
	Reply   string       `json:"reply,omitempty"`
	Span
}

// Payload returns the content of a published message. A reply repeats it.
func (r NATSRecord) Payload() string { return fmt.Sprintf("%s %d", r.Publisher, r.Seq) }

// NATSRun is the input of [NATS].
type NATSRun struct {
	// Records lists the deliveries of each connection in the order of their arrival.
	Records []NATSRecord
	Nodes   []string
	Faults  []Fault
	// QuietFrom is as in [EventRun].
	QuietFrom int64
}

// resubscribeTime is how long after QuietFrom the clients and the streams between nodes may need to reconnect.
const resubscribeTime = 3 * time.Second

// NATS checks the guarantees of docs/use/nats.md for messages, queue groups and requests.
func NATS(run NATSRun) []Verdict {
	c := natsChecker{run: run, sent: map[eventID]*natsMessage{}, last: map[stream]uint64{},
		once:     newVerdict(NATSOnce),
		ordered:  newVerdict(NATSOrdered),
		group:    newVerdict(NATSQueueGroups),
		replies:  newVerdict(NATSReplies),
		lossless: newVerdict(NATSNoLoss),
	}
	for i, r := range run.Records {
		if r.Subscriber == "" {
			c.sent[eventID{r.Publisher, r.Seq}] = &natsMessage{NATSRecord: &run.Records[i]}
		}
	}
	deliveries, grouped := 0, 0
	for _, r := range run.Records {
		if r.Subscriber != "" {
			c.deliver(r)
			deliveries++
			if r.grouped() {
				grouped++
			}
		}
	}
	c.once.summarize(deliveries, "%d deliveries of %d messages", deliveries, len(c.sent))
	c.ordered.summarize(deliveries, "%d deliveries between %d pairs of publisher and subscriber", deliveries, len(c.last))
	c.group.summarize(grouped, "%d deliveries to members", grouped)
	c.checkReplies()
	c.checkLosses()
	return []Verdict{*c.once, *c.ordered, *c.group, *c.replies, *c.lossless}
}

type natsChecker struct {
	run  NATSRun
	sent map[eventID]*natsMessage
	last map[stream]uint64

	once, ordered, group, replies, lossless *Verdict
}

// natsMessage is a published message and the nodes whose subscribers received it.
type natsMessage struct {
	*NATSRecord
	reached []string
}

func (r NATSRecord) grouped() bool { return r.Subject == NATSQueue || r.Subject == NATSRequest }

func (c *natsChecker) deliver(r NATSRecord) {
	m := c.sent[eventID{r.Publisher, r.Seq}]
	switch {
	case m == nil || m.Subject != r.Subject:
		c.once.addViolation("on %s at %.1f s, %s got %q on %s, where it was not published", r.Node, secondsAt(r.Start),
			r.Subscriber, r.Payload(), r.Subject)
		return
	case slices.Contains(m.reached, r.Node):
		c.once.addViolation("on %s at %.1f s, %s got %q on %s again", r.Node, secondsAt(r.Start),
			r.Subscriber, r.Payload(), r.Subject)
		return
	case m.grouped() && len(m.reached) > 0:
		c.group.addViolation("on %s at %.1f s, %q on %s reached the members on %s and %s", r.Node, secondsAt(r.Start),
			r.Payload(), r.Subject, m.reached[0], r.Node)
	}
	m.reached = append(m.reached, r.Node)
	if m.grouped() { // the messages of a member that leaves reach the others late
		return
	}
	k := stream{r.Subscriber, r.Publisher}
	if r.Seq < c.last[k] {
		c.ordered.addViolation("on %s at %.1f s, %s got %q on %s after message %d", r.Node, secondsAt(r.Start),
			r.Subscriber, r.Payload(), r.Subject, c.last[k])
	}
	c.last[k] = max(c.last[k], r.Seq)
}

func (c *natsChecker) checkReplies() {
	replies := 0
	for _, r := range c.run.Records {
		if r.Subject != NATSRequest || r.Outcome != history.OK {
			continue
		}
		replies++
		if r.Reply != r.Payload() {
			c.replies.addViolation("on %s at %.1f s, the request %q got the reply to %q", r.Node, secondsAt(r.Start),
				r.Payload(), r.Reply)
		}
	}
	c.replies.summarize(replies, "%d replies", replies)
}

// checkLosses requires that every message is accepted and delivered, unless a fault of any node was near. A planned step
// excuses only the subscriber of its own node, and the calls in flight there.
func (c *natsChecker) checkLosses() {
	steps, faults := splitPlanned(c.run.Faults)
	outages, absences := c.outages(faults), c.outages(steps)

	var checked, total, excused, limit, missed, planned, unexplained int
	for _, r := range c.run.Records {
		if r.Subscriber != "" {
			continue
		}
		want := len(c.run.Nodes)
		if r.grouped() {
			want = 1
		}
		reached := c.sent[eventID{r.Publisher, r.Seq}].reached
		missing := max(0, want-len(reached))

		faultFree := c.run.QuietFrom > 0 && r.Start >= c.run.QuietFrom+int64(resubscribeTime)
		if !faultFree && isNearAny(faults, r.Span) {
			if r.Outcome == history.OK {
				excused += missing
				limit += min(want, c.atRisk(r, outages))
				total += want
			}
			continue
		}
		if wasInFlight(r, reached, steps) {
			continue
		}

		checked++
		total += want
		absent := c.absentSubscribers(r, reached, absences)
		missed += absent
		missing -= absent
		if !faultFree && isNearAny(steps, r.Span) {
			planned += missing
		} else {
			unexplained += missing
		}

		switch at := secondsAt(r.Start); {
		case missing > 0:
			c.lossless.addLoss(r.Start, []string{r.Node, r.Subject},
				"%q on %s, sent at %.1f s, did not reach %s",
				r.Payload(), r.Subject, at, c.describeMissed(r, reached, absences))
		case r.Outcome != history.OK:
			c.lossless.addTimeout(r.Span, "%q on %s, sent at %.1f s, arrived, but its sender got no response in time",
				r.Payload(), r.Subject, at)
		}
	}

	if excused > limit {
		c.lossless.addViolation("%d deliveries were lost near faults, but only %d were due while their nodes had one",
			excused, limit)
	}
	c.lossless.Losses = lossesOf("nats", total, natsLoss(excused, limit), missedWhileDisconnected(missed),
		plannedLoss(planned), unexplainedLoss(unexplained))
	c.lossless.summarize(checked, "%d messages with no fault nearby", checked)
}

// describeMissed names the subscribers that should have received a message, and did not.
func (c *natsChecker) describeMissed(r NATSRecord, reached []string, absences map[string][]Span) string {
	if r.grouped() {
		return "any member of its queue group"
	}
	missed := slices.DeleteFunc(slices.Clone(c.run.Nodes), func(node string) bool {
		return slices.Contains(reached, node) || overlapsAny(absences[node], r.Span)
	})
	return "the subscriber on " + strings.Join(missed, ", ")
}

// wasInFlight reports whether r is a failed call whose connection a planned step closed: that of its sender, or that of
// the responder that it had reached.
func wasInFlight(r NATSRecord, reached []string, steps []Fault) bool {
	if r.Outcome == history.OK {
		return false
	}
	return slices.ContainsFunc(steps, func(step Fault) bool {
		hasResponder := r.Subject == NATSRequest && slices.ContainsFunc(reached, step.affects)
		return (step.affects(r.Node) || hasResponder) && r.overlaps(Span{step.Start, step.End})
	})
}

// absentSubscribers counts the subscribers that missed a message while their own node was away. A queue group has none,
// because another member must get the message.
func (c *natsChecker) absentSubscribers(r NATSRecord, reached []string, absences map[string][]Span) (absent int) {
	if r.grouped() {
		return 0
	}
	for _, node := range c.run.Nodes {
		if !slices.Contains(reached, node) && overlapsAny(absences[node], r.Span) {
			absent++
		}
	}
	return absent
}

// outages returns, for each node, the periods in which a message to or from it may be lost: from a second before one
// of the faults until its clients have had resubscribeTime since it accepted a message again.
func (c *natsChecker) outages(faults []Fault) map[string][]Span {
	accepted := map[string][]int64{}
	for _, r := range c.run.Records {
		if r.Subscriber == "" && r.Outcome == history.OK {
			accepted[r.Node] = append(accepted[r.Node], r.Start)
		}
	}
	all := map[string][]Span{}
	for _, node := range c.run.Nodes {
		slices.Sort(accepted[node])
		for _, f := range faults {
			if !f.affects(node) && !f.has(CutsOthers) {
				continue
			}
			span := Span{f.Start - int64(time.Second), withMargins(f).End}
			if i, _ := slices.BinarySearch(accepted[node], f.End); i < len(accepted[node]) {
				span.End = min(span.End, accepted[node][i]+int64(resubscribeTime))
			}
			all[node] = append(all[node], span)
		}
	}
	return all
}

// atRisk counts the subscribers that a message may miss because of an outage.
func (c *natsChecker) atRisk(r NATSRecord, outages map[string][]Span) (subscribers int) {
	for _, node := range c.run.Nodes {
		if overlapsAny(outages[r.Node], r.Span) || overlapsAny(outages[node], r.Span) {
			subscribers++
		}
	}
	return subscribers
}
