package check

import (
	"cmp"
	"slices"
)

// Symptom reports whether the effect of a fault was visible.
type Symptom string

// The results of looking for a symptom.
const (
	Seen Symptom = "observed"
	// Unconfirmable means that the suite could not tell. Such a fault excuses losses, but tests no guarantee.
	Unconfirmable Symptom = "unconfirmed"
	// Absent means that the fault did not have its effect, which makes the run inconclusive and excuses nothing.
	Absent Symptom = "absent"
)

// Sighting is the result of looking for the symptom of a fault.
type Sighting struct {
	Symptom Symptom `json:"symptom,omitempty"`
	// Evidence describes what was seen, or why nothing could be.
	Evidence string `json:"evidence,omitempty"`
	// Hit is set if the symptom was absent at only some nodes, and lists the others.
	Hit []string `json:"hit,omitempty"`
}

// WasSeen reports whether the suite observed the fault's symptom.
func (f Fault) WasSeen() bool { return f.Symptom == Seen || f.Kind == Observed }

func anyFault(Fault) bool { return true }

func ofKind(kinds ...string) func(Fault) bool {
	return func(f Fault) bool { return slices.Contains(kinds, f.Kind) }
}

// testedBy holds, for each guarantee about faults, the faults that put it to the test.
var testedBy = map[ID]func(Fault) bool{
	Durability: func(f Fault) bool {
		return f.has(Restarts) || ofKind("partition", "oneway", "bridge", "depose")(f)
	},
	OutdatedData:       ofKind("rollback"),
	Recovery:           anyFault,
	MinorityFault:      func(f Fault) bool { return f.Lasting },
	WithoutQuorum:      func(f Fault) bool { return f.has(Down|Paused) || f.Apart },
	CatchUp:            anyFault,
	SlowLink:           ofKind("bandwidth"),
	PromptStop:         ofKind("silent"),
	ReplacedProcess:    ofKind("zombie"),
	FormerLeader:       ofKind("orphans"),
	MixedNodes:         ofKind("mixed"),
	EventsAfterFaults:  anyFault,
	EventsDuringFaults: anyFault,
	EventsWithinNode:   func(f Fault) bool { return f.has(KeepsServing) },
	LateCopy:           ofKind("late"),
	NoSecondCluster:    ofKind("unmount"),
	LateVolume:         ofKind("latemount"),
	IntactMajority:     ofKind("emptyboot"),
	StaleVoter:         ofKind("turnover"),
	RemovedRejoins:     ofKind("rejoin"),
	HealthyWay:         anyFault,
	DurableNoLoss:      anyFault,
	GroupNoLoss:        anyFault,
	LinksNoLoss:        anyFault,
	LinksResume:        anyFault,
	BacklogHandedOver:  func(f Fault) bool { return f.has(HandsOver) },
	BacklogAtRest:      Fault.isCrash,
	BacklogInDelivery:  Fault.isCrash,
}

// RequireFaults marks a kept guarantee about faults as not tested, unless such a fault was observed. Otherwise it
// records the faults under which the guarantee was kept. A violation stands in any case.
func RequireFaults(v Verdict, faults []Fault) Verdict {
	tests := testedBy[v.Check]
	if tests == nil || !v.IsKept() {
		return v
	}
	for _, f := range faults {
		if name := cmp.Or(f.Verb, f.Kind); f.WasSeen() && tests(f) && !slices.Contains(v.Under, name) {
			v.Under = append(v.Under, name)
		}
	}
	if v.Under == nil {
		v.Result, v.Checked = NotTested, "no fault that tests it was observed; "+v.Checked
	}
	return v
}
