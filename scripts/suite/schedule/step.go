package schedule

import (
	"fmt"
	"strings"
	"time"
)

// Leader is the victim number of the node that leads when a step begins.
const Leader = 0

// Follower stands for the first voter that does not lead when a step begins.
const Follower = -1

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
	// Timing is the victim's --timing in a mixed step.
	Timing string `json:"timing,omitempty"`
}

// Exit is the way in which a churn step takes a member out of the cluster.
type Exit string

// The ways to take a member out.
const (
	Leave   Exit = "leave"   // floe leave; the process exits and its data stays
	Remove  Exit = "remove"  // floe remove while the node is running
	Replace Exit = "replace" // the node is killed, removed by force and wiped
)

// End is when the fault ends.
func (s Step) End() time.Duration { return s.At + s.Length }

// String is the step's line in a printed schedule.
func (s Step) String() string {
	return fmt.Sprintf("%2d  %6.1fs to %6.1fs  %s", s.Number, s.At.Seconds(), s.End().Seconds(), s.What())
}

// What returns a human-readable description of the fault and its victims.
func (s Step) What() string {
	names := make([]string, len(s.Victims))
	for i, v := range s.Victims {
		names[i] = fmt.Sprintf("n%d", v)
		switch v {
		case Leader:
			names[i] = "the leader"
		case Follower:
			names[i] = "a follower"
		}
	}
	return fmt.Sprintf("%s %s%s", s.Kind, strings.Join(names, ", "), s.detail())
}

// detail describes the step's kind-specific parameters.
func (s Step) detail() string {
	switch s.Kind {
	case Partition:
		if s.Apart {
			return " from everybody"
		}
	case Oneway:
		if s.Incoming {
			return ": hears nobody"
		}
		return ": nobody hears it"
	case Bridge:
		return ": the only way between two halves"
	case Delay:
		return fmt.Sprintf(": hears others %s late", s.Delay)
	case Loss, Corrupt:
		return fmt.Sprintf(": %d %% of what it hears", s.Percent)
	case DiskFull:
		return fmt.Sprintf(": %d MiB left", s.Room)
	case Clock:
		return fmt.Sprintf(": %+.0f s", s.Offset.Seconds())
	case Drift:
		return fmt.Sprintf(": runs %+d %%", s.Percent)
	case Churn:
		return ": " + string(s.Exit)
	case DiskError:
		if s.Lasting {
			return ": every write and sync"
		}
		return ": one sync"
	case DiskSlow:
		return fmt.Sprintf(": a sync takes %s longer", s.Delay)
	case Bandwidth:
		return fmt.Sprintf(": %d Mbit/s, %s of delay", s.Mbit, s.Delay)
	case Rollback:
		if s.Copy {
			return ": an older copy"
		}
		return ": a replaced incarnation"
	case Zombie:
		if s.Leaderless {
			return ": resumes without a leader"
		}
		return ": resumes under a leader"
	case Mixed:
		return ": --timing " + s.Timing
	case Damage:
		return fmt.Sprintf(": a bit of its %s, at %.1f %%", s.File, float64(s.Place)/10)
	}
	return ""
}
