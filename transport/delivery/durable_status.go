package delivery

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"al.essio.dev/pkg/shellescape"

	"floe/cluster/finding"
	"floe/fsm"
	"floe/topics/subject"
	"floe/transport/internal/advice"
)

// ailment describes a durable subscriber that is not healthy.
type ailment struct {
	*Receiver
	condition
	cause   error
	gone    bool // its host has refused the connection, or its process lacks the object
	blocked bool // it is a queue group whose later events wait behind its repeats
}

func (r *Receiver) ailment() ailment {
	group := r.groupReport()
	r.mu.Lock()
	defer r.mu.Unlock()
	a := ailment{Receiver: r, condition: withheld}
	switch {
	case r.group != "":
		a.condition, a.cause, a.blocked = group.condition(r.failures.failing()), group.Cause, group.Full
	case !r.hub.withholds(r.serial):
		a.condition, a.cause = r.failures.condition(time.Now(), int(r.queue.Counts().Queued), r.queue.inFlight)
	}
	last := r.failures.last.failure
	a.gone = last.Class == Hard || errors.Is(last.Err, syscall.ECONNREFUSED)
	return a
}

func (h *Hub) ailments() (all []ailment) {
	if h.failing.Load() == 0 && len(h.cluster.View().Policies) == 0 {
		return nil
	}
	for _, r := range h.receivers() {
		if r.link || !r.Durable() || r.locatorFailure() != nil { // locatorProblems has the right advice
			continue
		}
		if a := r.ailment(); a.condition != healthy {
			all = append(all, a)
		}
	}
	return all
}

func (a ailment) String() string {
	if a.group != "" {
		return a.describeGroup()
	}
	who := fmt.Sprintf("durable subscriber %q of topic %q", a.label(), a.name)
	keep := fsm.Policy{Keep: time.Duration(a.keep.Load())}
	switch a.condition {
	case absent:
		if a.unlimited.Load() {
			return who + " is absent or hangs; its events wait until it is restarted" + removalAdvice(advice.Unsubscribe(a.name, a.id))
		}
		return fmt.Sprintf("%s is absent or hangs; its events wait until it is restarted, or is removed after %s", who, keep)
	case silent:
		return fmt.Sprintf("%s has not replied for over %v, and its events wait", who, heldUpAfter)
	case withheld:
		return fmt.Sprintf("%s is paused, because its certificate is no longer valid; renew it within %s of its expiry", who, keep.KeepText())
	}
	next := "a policy with --retry sets such an event aside"
	if retry := a.Retry(); retry > 0 {
		next = fmt.Sprintf("the event is set aside after %s", fsm.Policy{Retry: retry})
	}
	next += retryAdvice(a.hub.cluster.View(), a.name)
	return fmt.Sprintf("%s keeps failing on an event, and later ones wait: %s", who, a.explainFailure(next))
}

// explainFailure returns the cause, and the way on. That is next, unless an attempt to set the event aside has failed.
func (a ailment) explainFailure(next string) string {
	if kept, ok := errors.AsType[notSetAside](a.cause); ok {
		next = kept.remedy()
	}
	return fmt.Sprintf("%q; %s", fmt.Sprint(a.cause), next)
}

// uuidGroup stands for the absent subscribers of a topic whose identity is a UUID, and which agree in ailment.gone.
type uuidGroup struct {
	topic string
	gone  bool
}

// describe advises a removal, which discards the backlog, only for subscribers that are gone. A timeout does not show that:
// a process whose only thread works for another node accepts no connection.
func (g uuidGroup) describe(names []string) string {
	const format = "durable topic %q collects events for %s subscribers whose identity is a UUID (%d, such as %q); " +
		"a program that returns with a new UUID does not get them: give it a stable identity"
	if g.gone {
		return fmt.Sprintf(format, g.topic, "absent", len(names), names[0]) + ", and remove the old ones with floe unsubscribe"
	}
	return fmt.Sprintf(format, g.topic, "busy or unreachable", len(names), names[0])
}

// waitingWarnings describes the durable subscribers whose events wait, but are not harmed yet. The texts have no counts
// or times, so that the warnings of several nodes can be merged.
func waitingWarnings(ailments []ailment) finding.List {
	var warnings, collections finding.List
	random := map[uuidGroup][]string{}
	for _, a := range ailments {
		switch {
		case a.condition == absent && a.id.IsUUID():
			group := uuidGroup{topic: a.name, gone: a.gone}
			random[group] = append(random[group], a.label())
		case a.condition != stuck:
			warnings = append(warnings, finding.Finding{Code: finding.Backlog, Topic: a.name, Text: a.String()})
		}
	}
	for group, names := range random {
		collections = append(collections, finding.Finding{Code: finding.Backlog, Topic: group.topic, Text: group.describe(names)})
	}
	return slices.Concat(warnings.Shorten("durable subscribers or queue groups do not take their events"),
		collections.Shorten("topics do so"))
}

// stuckProblems describes the durable subscribers that keep failing on one event.
func stuckProblems(ailments []ailment) finding.List {
	var heldUp finding.List
	for _, a := range ailments {
		if a.condition == stuck {
			heldUp = append(heldUp, finding.Finding{Code: finding.DeliveryStuck, Topic: a.name, Text: a.String()})
		}
	}
	return heldUp.Shorten("subscribers or queue groups keep failing on an event")
}

// failedProblems describes the events that await a replay.
func (h *Hub) failedProblems() finding.List {
	var files finding.List
	for _, f := range h.budget.failed.Files() {
		files = append(files, finding.Finding{Code: finding.EventsFailed, Topic: f.For.Topic, Text: h.describeFailed(f)})
	}
	var orphans finding.List
	for _, o := range h.budget.orphans.Load().list {
		orphans = append(orphans, finding.Finding{Code: finding.EventsFailed, Topic: o.describe().Topic, Text: h.describeOrphan(o)})
	}
	return slices.Concat(files.Shorten("files with failed events are set aside in that directory; see floe failed list"),
		orphans.Shorten("backlogs of removed receivers are set aside; see floe failed list"))
}

// spoolProblems explains why durable topics refuse events for lack of a spool or of space in it.
func (h *Hub) spoolProblems() (problems finding.List) {
	v, store := h.cluster.View(), h.budget.store
	isDurable := func(p fsm.Policy) bool { return p.Durable }
	if h.budget.config.SpoolBytes == 0 && slices.ContainsFunc(v.Policies, isDurable) {
		return finding.Of(finding.Spool, "the spool is off, so durable topics refuse events; set --spool-bytes")
	}
	add := func(effect string, owner []byte, events, bytes int) {
		holder := parseOwner(owner)
		whose := holder.describe()
		remedy := "bring it back or remove it"
		if holder.Link {
			remedy = "check the status of its far side and repair that, or remove it"
		}
		remedy += holder.removalClause(v) + ageAdvice(v, whose.Topic)
		if holder.Orphan {
			remedy = "it was removed, so use floe failed replay or floe failed discard, or raise --spool-bytes"
		}
		text := fmt.Sprintf("%s: %s holds %d events in %d bytes; %s", effect, whose.party().resolve(v), events, bytes, remedy)
		problems = append(problems, finding.Finding{Code: finding.Spool, Topic: whose.Topic, Text: text})
	}
	if owner, held := store.Full(); owner != nil {
		add("the spool is full, so durable topics refuse events", owner, held.Events, held.Bytes)
		return problems
	}
	if store.DiskFull() && slices.ContainsFunc(v.Policies, isDurable) {
		return finding.Of(finding.Spool, "the spool's disk is full, so durable topics refuse events; free space on the file system of "+h.budget.config.SpoolDir)
	}
	for _, b := range store.OverShare() {
		add("the spool is full for a durable topic that has used its share, so that topic refuses events", b.Reader.Owner(), b.Events, b.Bytes)
	}
	return problems.Shorten("backlogs have used their share of the spool")
}

// removalAdvice returns the clause for a receiver that floe never removes. An outage does not show that it is gone.
func removalAdvice(command string) string {
	return "; if it will never return, run `" + command + "`, which discards its backlog"
}

// removalClause names the command that removes the owner of a backlog. It is "" if the view lacks that receiver.
func (o *savedOwner) removalClause(v *fsm.View) string {
	t := v.Graph.ByID(o.Topic)
	if t == nil || lineageOf(v) != o.Cluster {
		return ""
	}

	for _, l := range t.Links {
		if l.Serial == o.Serial && l.Remote != nil {
			return " with `" + advice.Unlink(t.Name, linkName(shownIdentity(v, t.Name, l.Remote.Identity))) + "`"
		}
	}
	for _, s := range t.Subscriptions {
		switch {
		case s.Serial != o.Serial:
		case s.Group != "":
			return " with `" + advice.RemoveGroup(t.Name, s.Group) + "`"
		default:
			return " with `" + advice.Unsubscribe(t.Name, s.Identity) + "`"
		}
	}
	return ""
}

// advisedRetry is the --retry that the manual recommends.
const advisedRetry = 5 * time.Second

// retryAdvice returns the commands that make a topic set a bad event aside after advisedRetry, unless it already does.
// The longest --retry applies, so every policy with a longer one must change.
func retryAdvice(v *fsm.View, topic string) string {
	var longer, unset []string
	hasShort := false
	for _, p := range v.Policies {
		if !p.Durable || !subject.Matches(p.Pattern, subject.Append(nil, topic)) {
			continue
		}
		advised := p
		advised.Retry = advisedRetry
		command := policyCommand(advised)
		switch {
		case p.Retry > advisedRetry:
			longer = append(longer, command)
		case p.Retry == 0:
			unset = append(unset, command)
		default:
			hasShort = true
		}
	}
	switch {
	case len(longer) > 0:
		return "; to shorten that: " + strings.Join(longer, " && ")
	case len(unset) > 0 && !hasShort:
		return ": " + unset[0]
	}
	return ""
}

// policyCommand returns the shell command that sets a policy, with further flags.
func policyCommand(p fsm.Policy, more ...string) string {
	pattern := p.Pattern
	p.Pattern = ""
	flags := strings.Join(append([]string{p.String()}, more...), " ")

	if strings.HasPrefix(pattern, "-") {
		return "floe policy set " + flags + " -- " + shellescape.Quote(pattern)
	}
	return "floe policy set " + shellescape.Quote(pattern) + " " + flags
}

// ageAdvice returns the command that adds a maximum age to a topic's durable policy, and keeps its other settings.
func ageAdvice(v *fsm.View, topic string) string {
	for _, p := range v.Policies {
		if p.Durable && subject.Matches(p.Pattern, subject.Append(nil, topic)) {
			p.MaxAge = 0
			return ", raise --spool-bytes, or let old events expire: " + policyCommand(p, "--max-age", "DURATION")
		}
	}
	return ""
}
