package credentials

import (
	"slices"
	"time"

	"floe/fsm"
	"floe/topics"
)

// lapses holds since when this process has seen each subscription without a valid certificate, by serial.
//
// [fsm.EndSubscriptions] measures the wait for a renewal by the wall clock, which also advances while the cluster is off,
// and can jump. The times here are monotonic, so that a durable subscriber gets its grace in running time.
type lapses map[uint64]time.Time

// next returns the lapses of the subscriptions that are lapsed now. It does not modify l.
func (l lapses) next(lapsed []*topics.Subscription) lapses {
	next := lapses{}
	for _, s := range lapsed {
		since, known := l[s.Serial]
		if !known {
			since = time.Now()
		}
		next[s.Serial] = since
	}
	return next
}

// waited returns for how long a subscription has been lapsed while this node was present.
func (l lapses) waited(s *topics.Subscription, presentSince time.Time) time.Duration {
	since, known := l[s.Serial]
	if !known {
		return 0
	}
	return min(time.Since(since), time.Since(presentSince))
}

// spareWaiting returns end, changed so that no time makes it remove a subscription that still waits for a renewal. The
// op cannot name subscriptions, so other expired ones may stay as well. Their events are withheld.
func (k *Keeper) spareWaiting(v *fsm.View, all certified, seen lapses, end fsm.EndSubscriptions) fsm.EndSubscriptions {
	presentSince := k.Presence.Since()
	for _, s := range all.lapsed(end) {
		topic := all.topicOf[s]
		if !end.Ends(v, topic, s) || !isWaiting(v, topic, seen.waited(s, presentSince)) {
			continue
		}

		// A CA that is still in the file has only expired. Taking one out of the file is the operator's decision.
		end.Lost = slices.DeleteFunc(slices.Clone(end.Lost), k.isInCAFile)
		if expiry, found := lastExpiry(s, end.Lost); found {
			keep := int64(v.GraceOf(topic) / time.Second)
			end.Now = min(end.Now, expiry+keep-1)
		}
	}
	return end
}

// isWaiting reports whether a lapsed subscription may still be renewed after it has waited for that long.
func isWaiting(v *fsm.View, topic string, waited time.Duration) bool {
	return v.PolicyOf(topic).Durable && waited < v.GraceOf(topic)
}

func (k *Keeper) isInCAFile(authority string) bool { return !k.Ice.TrustedUntil(authority).IsZero() }

// lastExpiry returns the latest end, in Unix seconds, of those certificates of s that have a CA which is not lost.
func lastExpiry(s *topics.Subscription, lost []string) (expiry int64, found bool) {
	isKept := func(authority string) bool { return !slices.Contains(lost, authority) }
	for _, c := range s.Credentials {
		if slices.ContainsFunc(c.Authorities, isKept) {
			expiry = max(expiry, c.Ends)
			found = true
		}
	}
	return expiry, found
}
