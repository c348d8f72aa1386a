package schedule

import (
	"cmp"
	"fmt"
	"math"
	"strings"
	"time"
)

// Nodes are numbered from 1. These numbers stand for nodes that are known only during the run.
const (
	// Leader is the most recently seen leader.
	Leader = 0
	// Follower is the first voter that does not lead and has no other fault.
	Follower = -1
	// Victims are the nodes that the latest fault hit, and Others are the rest. Only expectations use them.
	Victims = -2
	Others  = -3
)

// Step is one fault with its start time and duration.
type Step struct {
	Number   int           `json:"number"`
	At       time.Duration `json:"at_ns"`
	Length   time.Duration `json:"length_ns"`
	Kind     Kind          `json:"kind"`
	Victims  []int         `json:"victims"`             // node numbers from 1, or Leader or Follower
	Apart    bool          `json:"apart,omitempty"`     // partition: also isolate the victims from each other
	Incoming bool          `json:"incoming,omitempty"`  // oneway: drop packets to the victims instead of from them
	Delay    time.Duration `json:"delay_ns,omitempty"`  // delay: latency, with 50 % jitter; diskslow: delay of a sync
	Percent  int           `json:"percent,omitempty"`   // loss, corrupt: share of packets; drift: signed rate error
	Room     int           `json:"room_mib,omitempty"`  // diskfull: how many MiB stay free
	Offset   time.Duration `json:"offset_ns,omitempty"` // clock: size of the jump
	Exit     Exit          `json:"exit,omitempty"`      // churn: how the member is removed
	Lasting  bool          `json:"lasting,omitempty"`   // diskerror: every write and sync fails, not one sync
	File     string        `json:"file,omitempty"`      // damage: log, snapshot, meta, identity or spool
	Place    int           `json:"place,omitempty"`     // damage: position in the file, in thousandths
	Mbit     int           `json:"mbit,omitempty"`      // bandwidth: Mbit/s of each link, which also has Delay

	// Copy makes a rollback restore an older copy of the same incarnation, instead of a replaced incarnation.
	Copy bool `json:"copy,omitempty"`
	// Leaderless makes a zombie resume while a majority of the voters is down.
	Leaderless bool `json:"leaderless,omitempty"`
	// Unlisted leaves the survivors of an unmount step out of the join lists of the empty nodes.
	Unlisted bool `json:"unlisted,omitempty"`
	// Timing is the victim's --timing in a mixed step.
	Timing string `json:"timing,omitempty"`
	// Variant is the way in which a procedure is carried out.
	Variant string `json:"variant,omitempty"`
	// Peers limits a fault of the links of the victims to the links with these nodes. If it is nil, all are affected.
	Peers []int `json:"peers,omitempty"`

	// Verb selects a variant of the kind, such as stop for Kill. Text is the verb with its arguments.
	Verb string `json:"verb,omitempty"`
	Text string `json:"text,omitempty"`
	// Line and EndLine are the lines of a scenario that begin and end the fault. They order simultaneous actions.
	Line    int `json:"line,omitempty"`
	EndLine int `json:"-"`
}

// AfterLastLine is the EndLine of a fault that no line of its scenario ends.
const AfterLastLine = math.MaxInt32

// Exit is the way in which a churn step takes a member out of the cluster.
type Exit string

// The ways to take a member out.
const (
	Leave   Exit = "leave"   // floe leave; the process exits and its data stays
	Remove  Exit = "remove"  // floe remove while the node is running
	Replace Exit = "replace" // the node is killed, removed by force and wiped
	Renew   Exit = "renew"   // the node leaves, and returns empty at another address
	Wipe    Exit = "wipe"    // the node is killed and wiped, but stays a member until it replaces itself
)

// EndsProcess reports whether the node is down until it returns.
func (e Exit) EndsProcess() bool { return e != "" && e != Remove }

// End is when the fault ends.
func (s Step) End() time.Duration { return s.At + s.Length }

// Spans reports whether the fault begins before and ends after the action of a scenario's line at the given time.
func (s Step) Spans(at time.Duration, line int) bool {
	return cmp.Or(cmp.Compare(s.At, at), s.Line-line) < 0 && cmp.Or(cmp.Compare(s.End(), at), s.EndLine-line) > 0
}

// String is the step's line in a printed schedule.
func (s Step) String() string {
	return fmt.Sprintf("%2d  %6.1fs to %6.1fs  %s", s.Number, s.At.Seconds(), s.End().Seconds(), s.What())
}

// What returns the fault and its victims in the syntax of a scenario.
func (s Step) What() string {
	if s.Text != "" {
		return s.Text
	}
	words := []string{string(s.Kind)}
	for _, v := range s.Victims {
		words = append(words, NodeName(v, nil))
	}
	return strings.Join(words, " ")
}

// NodeName returns the word for a node number in a scenario. Numbers beyond names are written as n1, n2 and so on.
func NodeName(number int, names []string) string {
	switch {
	case number == Leader:
		return "leader"
	case number == Follower:
		return "follower"
	case number > 0 && number <= len(names):
		return names[number-1]
	}
	return fmt.Sprintf("n%d", number)
}
