// Package symptom looks for the visible effects of faults, so that a run does not count a fault that never happened.
// Each fault in package nemesis names its [Probe]. Start reading at [Witness.Watch].
package symptom

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/lab"
	"floe/scripts/suite/schedule"
	"floe/scripts/suite/workload"
)

// Witness holds the means to observe a cluster. It is safe for concurrent use.
type Witness struct {
	Nodes []workload.Node
	// Lab is nil if the user started the cluster. Its network and disks are then out of sight.
	Lab *lab.Lab
	// Patience, if set, is how long a node may take to respond, and how long the end of a fault waits for the first
	// attempt of its probe. Tests set it, so that a busy machine neither looks like a fault nor leaves one unconfirmed.
	Patience time.Duration
}

// Scene is a fault that has just been injected.
type Scene struct {
	Step    schedule.Step
	Victims []string
	// From and To are the senders and the receivers of the packets that a network fault affects.
	From, To []string
	Since    time.Time
}

// Probe looks for a symptom once. If ctx ends first, the symptom is unconfirmed.
type Probe func(ctx context.Context, w *Witness, s Scene) check.Sighting

const (
	probePace = 100 * time.Millisecond
	// minWatch is the time that a probe gets, however short its fault is.
	minWatch = 100 * time.Millisecond
)

// Watch repeats a probe in the background until it observes the symptom. The caller must call conclude once, before it
// ends the fault. The symptom is absent if one attempt disproved it and none observed it.
func (w *Witness) Watch(probe Probe, s Scene) (conclude func() check.Sighting) {
	result := unconfirmed("it cannot be seen from outside")
	if probe == nil {
		return func() check.Sighting { return result }
	}
	s.Since = time.Now()
	ctx, cancel := context.WithCancel(context.Background())
	attempted, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		for first := true; first || ctx.Err() == nil; first = false {
			if seen := probe(ctx, w, s); first || seen.Symptom != check.Unconfirmable {
				result = seen
			}
			if first {
				close(attempted)
			}
			if result.Symptom == check.Seen {
				return
			}
			select {
			case <-ctx.Done():
			case <-time.After(probePace):
			}
		}
	}()
	return func() check.Sighting {
		select {
		case <-done:
		case <-time.After(minWatch - time.Since(s.Since)):
		}
		select {
		case <-attempted:
		case <-time.After(w.Patience):
		}
		cancel()
		<-done
		return result
	}
}

func seen(format string, args ...any) check.Sighting {
	return check.Sighting{Symptom: check.Seen, Evidence: fmt.Sprintf(format, args...)}
}

func absent(format string, args ...any) check.Sighting {
	return check.Sighting{Symptom: check.Absent, Evidence: fmt.Sprintf(format, args...)}
}

func unconfirmed(format string, args ...any) check.Sighting {
	return check.Sighting{Symptom: check.Unconfirmable, Evidence: fmt.Sprintf(format, args...)}
}

var tooShort = unconfirmed("it ended, or another fault hit the node, before its symptom could show")

// each looks at the named nodes concurrently. One node that disproves the symptom outweighs those that show it, and
// they outweigh those that cannot tell.
func (w *Witness) each(names []string, look func(workload.Node) check.Sighting) check.Sighting {
	all := make([]check.Sighting, len(w.Nodes))
	var looking sync.WaitGroup
	for i, n := range w.Nodes {
		if slices.Contains(names, n.Name) {
			looking.Go(func() { all[i] = look(n) })
		}
	}
	looking.Wait()
	if i := slices.IndexFunc(all, func(s check.Sighting) bool { return s.Symptom == check.Absent }); i >= 0 {
		result := absent("%s", all[i].Evidence)
		for i, s := range all {
			if s.Symptom == check.Seen || s.Symptom == check.Unconfirmable || s.Hit != nil {
				result.Hit = append(result.Hit, w.Nodes[i].Name)
			}
		}
		return result
	}
	for _, want := range []check.Symptom{check.Seen, check.Unconfirmable} {
		if i := slices.IndexFunc(all, func(s check.Sighting) bool { return s.Symptom == want }); i >= 0 {
			return all[i]
		}
	}
	return unconfirmed("its nodes were already down, or are not permanent members")
}

// inLab is like each for a symptom that only a lab shows.
func (w *Witness) inLab(names []string, look func(*lab.Node) check.Sighting) check.Sighting {
	if w.Lab == nil {
		return unconfirmed("it cannot be seen from outside")
	}
	return w.each(names, func(n workload.Node) check.Sighting {
		node, err := w.Lab.Node(n.Name)
		if err != nil {
			return unconfirmed("%v", err)
		}
		return look(node)
	})
}
