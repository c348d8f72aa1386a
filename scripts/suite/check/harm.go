package check

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"floe/scripts/suite/history"
)

const (
	// StatusNote is the kind of note that holds the problems and warnings of floe status.
	StatusNote = "status"
	// HealthOp is the operation that runs floe status --check at the end of a run. Its result has the Problems, and
	// Refused is set if the command failed.
	HealthOp = "health"
	// HoldLimit is how long events may be held up without a report.
	HoldLimit = 30 * time.Second
	// lossShown is how long floe status reports lost events.
	lossShown = 10 * time.Minute
)

// Harm is something that clients suffered, and that floe status must report.
type Harm struct {
	What string
	// Names holds the subscriber, the link's topic, the application or the node. A report must contain one of them.
	Names []string
	Span
	// Permanent is set if events were lost or misrouted. The report must then stay when the fault is over.
	Permanent bool
	// Warning is set if the report must be a warning instead of a problem.
	Warning bool
}

// addHarm records a violation that floe status must report.
func (v *Verdict) addHarm(h Harm) {
	v.addViolation("%s", h.What)
	if v.Total <= maxViolations {
		v.Harms = append(v.Harms, h)
	}
}

// addLoss is addHarm for permanent harm.
func (v *Verdict) addLoss(at int64, names []string, format string, args ...any) {
	v.addHarm(Harm{What: fmt.Sprintf(format, args...), Names: names, Span: Span{at, at}, Permanent: true})
}

// StatusRun is the input of [SilentHarm] and [FalseAlarms].
type StatusRun struct {
	// Verdicts holds the results of all other checks.
	Verdicts []Verdict
	Ops      []history.Op
	Notes    []history.Event
	Faults   []Fault
	// QuietFrom is when all nodes were ready after the last fault, or 0 if they never were.
	QuietFrom int64
}

const noHealthCheck = "needs a complete run on a cluster that the suite starts"

func (run StatusRun) healthChecks() (checks []history.Op) {
	for _, o := range run.Ops {
		if o.Func == HealthOp && o.Outcome != history.Info {
			checks = append(checks, o)
		}
	}
	return checks
}

// SilentHarm checks that floe status named each harm that the other checks found.
func SilentHarm(run StatusRun) Verdict {
	checks := run.healthChecks()
	if checks == nil {
		return Untested(NoSilentHarm, noHealthCheck)
	}
	v := newVerdict(NoSilentHarm)
	for _, o := range checks {
		if len(o.Out.Problems) > 0 && !o.Out.Refused {
			v.addViolation("%s passed despite the problem: %s", describe(o), o.Out.Problems[0])
		}
	}
	harms := 0
	for _, other := range run.Verdicts {
		for _, h := range other.Harms {
			harms++
			period, level := h.Span, "problem"
			if h.Permanent { // a report of the outage in which events were lost says nothing about the loss
				period = Span{min(checks[0].Start, h.End+int64(lossShown/2)), history.Never}
			}
			if h.Warning {
				level = "warning"
			}
			reported := slices.ContainsFunc(run.Notes, func(e history.Event) bool { return h.isReportedBy(e, period) })
			if !reported {
				v.addViolation("%s, but no %s named %s", h.What, level, strings.Join(h.Names, " or "))
			}
		}
	}
	v.summarize(harms, "%d cases of lost, misrouted or delayed events, or of wrong tables", harms)
	return *v
}

// nameInText matches the name of a node, topic or subscriber, or an address.
var nameInText = regexp.MustCompile(`\w+([.:-]\w+)*`)

func (h Harm) isReportedBy(e history.Event, period Span) bool {
	if e.Func != StatusNote || !period.overlaps(Span{e.Time, e.Time}) {
		return false
	}
	texts := e.Value.Problems
	if h.Warning {
		texts = e.Value.Warnings
	}
	words := nameInText.FindAllString(strings.Join(texts, " "), -1)
	return slices.ContainsFunc(h.Names, func(name string) bool { return slices.Contains(words, name) })
}

// reportingPeriods holds, by a part of their text, the problems that floe status lists for a while after their cause.
var reportingPeriods = map[string]time.Duration{
	"queued events were dropped":             lossShown,
	"RMR messages were dropped in":           lossShown,
	brokenStreamText:                         lossShown,
	"manifest could not be used":             lossShown,
	"returned with an empty":                 lossShown,
	"and keeps its former value":             lossShown,
	"no node has outlived a crash":           lossShown,
	"the saved latest values cannot be used": lossShown,
	"are set aside in":                       365 * 24 * time.Hour, // until an operator deletes the files
	"publish was refused":                    time.Minute,
	"publishes were refused":                 time.Minute,
	"delivered to in the last minute":        time.Minute,
}

// InReportingPeriod reports whether there are problems, and all may still be listed after that long without a fault.
func InReportingPeriod(problems []string, quiet time.Duration) bool {
	return len(problems) > 0 && !slices.ContainsFunc(problems, func(problem string) bool {
		for text, period := range reportingPeriods {
			if strings.Contains(problem, text) && quiet < period {
				return false
			}
		}
		return true
	})
}

// allWell reports whether the verdicts leave floe status nothing to report at the end of the run.
func allWell(verdicts []Verdict) bool {
	return !slices.ContainsFunc(verdicts, func(v Verdict) bool {
		return v.IsBroken() || slices.ContainsFunc(v.Harms, func(h Harm) bool { return h.Permanent })
	})
}

// FalseAlarms checks that floe status --check passed at the end of a run in which all was well.
func FalseAlarms(run StatusRun) Verdict {
	checks := run.healthChecks()
	if checks == nil {
		return Untested(NoFalseAlarm, noHealthCheck)
	}
	if run.QuietFrom == 0 || !allWell(run.Verdicts) {
		return Untested(NoFalseAlarm, "not all was well at the end of the run")
	}
	v := newVerdict(NoFalseAlarm)
	passed, early := 0, 0
	for _, o := range checks {
		switch period := (Span{o.Start, o.End}); {
		case o.Outcome != history.OK:
			v.addTimeout(period, "%s failed: %s", describe(o), o.Error)
		case !o.Out.Refused:
			passed++
		case InReportingPeriod(o.Out.Problems, time.Duration(o.Start-run.QuietFrom)):
			early++
		default:
			v.addTimeout(period, "floe status --check still failed on %s %.0f s after the last fault: %q", o.Node,
				secondsAt(o.End-run.QuietFrom), o.Out.Problems)
		}
	}
	v.summarize(passed, "passed on %d nodes; on %d the run ended within a reporting period", passed, early)
	return *v
}
