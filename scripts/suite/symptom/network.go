package symptom

import (
	"context"
	"slices"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/lab"
	"floe/scripts/suite/workload"
	"floe/transport/http/api"
)

// Cut is the symptom of dropped packets. In a lab, no connection can be opened. Elsewhere, the senders list the
// receivers as unreachable.
func Cut(ctx context.Context, w *Witness, s Scene) check.Sighting {
	if w.Lab != nil {
		return w.noConnectionWithin(ctx, s, silence)
	}
	// A node lists another as unreachable after a second, so a longer patience takes several lists.
	for began := time.Now(); ; time.Sleep(probePace) {
		result := w.listedUnreachable(ctx, s)
		if result.Symptom != check.Seen || time.Since(began) >= w.Patience {
			return result
		}
	}
}

func (w *Witness) listedUnreachable(ctx context.Context, s Scene) check.Sighting {
	return w.each(s.From, func(n workload.Node) check.Sighting {
		all, _ := w.members(ctx, n) // without a list, the symptom is unconfirmed
		return w.each(without(s.To, n.Name), func(to workload.Node) check.Sighting {
			switch i := slices.IndexFunc(all, func(m api.Member) bool { return m.ID == to.Name }); {
			case i < 0:
				return unconfirmed("%s did not report on %s in time", n.Name, to.Name)
			case all[i].Role != string(api.Unreachable):
				return absent("%s still reaches %s", n.Name, to.Name)
			}
			return seen("%s does not reach %s", n.Name, to.Name)
		})
	})
}

func without(names []string, name string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(other string) bool { return other == name })
}

// Delayed is the symptom of added latency. Jitter may halve it.
func Delayed(ctx context.Context, w *Witness, s Scene) check.Sighting {
	return w.noConnectionWithin(ctx, s, min(silence, s.Step.Delay/2))
}

func (w *Witness) noConnectionWithin(ctx context.Context, s Scene, limit time.Duration) check.Sighting {
	return w.onPaths(s, func(from, to *lab.Node) check.Sighting {
		switch reached, err := from.ReachesContext(ctx, to, limit); {
		case err != nil:
			return unconfirmed("%v", err)
		case reached:
			return absent("%s still connects to %s within %s", from.Name, to.Name, limit)
		case ctx.Err() != nil:
			return tooShort
		}
		return seen("%s cannot connect to %s within %s", from.Name, to.Name, limit)
	})
}

// Lossy is the symptom of a path that drops some packets.
func Lossy(_ context.Context, w *Witness, s Scene) check.Sighting {
	// At certainPercent, all packets of a probe arrive in one of 37,000 attempts.
	const packets, certainPercent = 100, 10
	return w.onPaths(s, func(from, to *lab.Node) check.Sighting {
		switch lost, err := from.Loses(to, packets); {
		case err != nil:
			return unconfirmed("%v", err)
		case lost > 0:
			return seen("packets from %s to %s are lost", from.Name, to.Name)
		case s.Step.Percent >= certainPercent:
			return absent("all %d packets from %s reached %s", packets, from.Name, to.Name)
		}
		return unconfirmed("the loss is too small to see")
	})
}

// onPaths looks at each affected pair of nodes in a lab.
func (w *Witness) onPaths(s Scene, look func(from, to *lab.Node) check.Sighting) check.Sighting {
	return w.inLab(s.From, func(from *lab.Node) check.Sighting {
		return w.inLab(without(s.To, from.Name), func(to *lab.Node) check.Sighting { return look(from, to) })
	})
}
