package check

import (
	"slices"
	"strings"
	"time"

	"floe/scripts/suite/history"
)

// MembersRun is the input of Members.
type MembersRun struct {
	Ops    []history.Op
	Faults []Fault
	// Stay lists the nodes that must remain voters throughout the run, unless Churned is set.
	Stay    []string
	Churned bool
	// Configurations lists the voters after each committed membership change.
	Configurations []Configuration
}

// Configuration is the set of voters from a log index onward.
type Configuration struct {
	Index  uint64
	Voters []string
}

// resumeWithin is how soon after a membership change the cluster must acknowledge a write, if no fault is active.
const resumeWithin = 5 * time.Second

// Members checks membership changes. The final voters must match the acknowledged changes, voters must change one
// at a time, and a membership change alone must not interrupt service.
func Members(run MembersRun) Verdict {
	v := newVerdict(Membership)
	done, refused, unknown := 0, 0, 0
	last := history.Op{Out: &history.Value{}}
	changes := acknowledged(run.Ops)
	for _, o := range run.Ops {
		if !isMembership(o) {
			continue
		}
		switch o.Outcome {
		case history.OK:
			done++
			checkServiceResumes(v, o, changes, run)
		case history.Fail:
			refused++
			continue
		default:
			unknown++
		}
		last = o
	}
	for _, o := range run.Ops {
		if o.Func == "final" && o.Outcome == history.OK {
			checkFinalVoters(v, o, last, run)
		}
	}
	checkConfigurations(v, run)
	v.summarize(done, "%d membership changes acknowledged, %d refused, %d unknown; %d sets of voters in the log",
		done, refused, unknown, len(run.Configurations))
	return *v
}

func isMembership(o history.Op) bool {
	return slices.Contains([]string{"join", "leave", "remove", "renew"}, o.Func)
}

// checkServiceResumes checks that a write succeeds soon after the membership change o, unless a fault was near.
func checkServiceResumes(v *Verdict, o history.Op, changes []history.Op, run MembersRun) {
	from, to := o.Start-int64(time.Second), o.End+int64(resumeWithin)
	for _, f := range run.Faults {
		if f.Start < to && f.End > from {
			return
		}
	}
	if next, found := firstAfter(changes, o.End); found && next <= to {
		return
	}
	requested := slices.ContainsFunc(run.Ops, func(c history.Op) bool {
		return isChange(c) && c.Start > o.End && c.Start < to-int64(time.Second)
	})
	if requested {
		v.addTimeout(Span{o.End, to}, "no change was acknowledged within %s after %s", resumeWithin, describe(o))
	}
}

func checkFinalVoters(v *Verdict, final, last history.Op, run MembersRun) {
	for _, n := range run.Stay {
		if !run.Churned && !slices.Contains(final.Out.Voters, n) {
			v.addViolation("%s does not list %s as a voter, but it was never removed", describe(final), n)
		}
	}
	for _, n := range final.Out.Voters {
		if !slices.Contains(run.Stay, n) && n != last.Key {
			v.addViolation("%s lists %s as a voter, but it never joined", describe(final), n)
		}
	}
	if last.Outcome != history.OK {
		return
	}
	exists := slices.Contains(final.Out.Voters, last.Key)
	if exists != (last.Func == "join") {
		v.addViolation("the last acknowledged membership change was %s, but %s lists the voters %s",
			describe(last), describe(final), strings.Join(final.Out.Voters, ", "))
	}
}

// checkConfigurations checks that the log changes one voter at a time and keeps enough voters.
func checkConfigurations(v *Verdict, run MembersRun) {
	for i := 1; i < len(run.Configurations); i++ {
		a, b := run.Configurations[i-1].Voters, run.Configurations[i].Voters
		if countMissing(a, b)+countMissing(b, a) > 1 {
			v.addViolation("index %d: the voters went from %s to %s in one step",
				run.Configurations[i].Index, strings.Join(a, ", "), strings.Join(b, ", "))
		}
		if len(b) < len(run.Stay) && len(b) < len(a) && !run.Churned {
			v.addViolation("index %d: too few voters: %s", run.Configurations[i].Index, strings.Join(b, ", "))
		}
	}
}

// countMissing counts the elements of a that are not in b.
func countMissing(a, b []string) int {
	n := 0
	for _, x := range a {
		if !slices.Contains(b, x) {
			n++
		}
	}
	return n
}
