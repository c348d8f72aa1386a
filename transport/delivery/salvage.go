package delivery

import (
	"maps"
	"slices"
	"time"

	"floe/transport/delivery/internal/backlog"
	"floe/transport/delivery/internal/spool"
	"floe/transport/ice/proto"
)

// Salvage passes the events of durable topics in a directory of spool files to use, without needing the manifest. The events
// of one log belong to one topic or link, and come in order. Some may have been delivered.
func Salvage(dir string, use func(log uint64, at time.Time, e proto.Event) error) error {
	return spool.Salvage(spool.Dir(dir), func(log uint64, r spool.Record) error {
		e, err := proto.ParseTail(r.Data)
		if err != nil {
			return nil // a bundle for a connection that has ended
		}
		if _, durable := e.Context.Lookup(keyID); !durable {
			return nil
		}
		return use(log, time.Unix(0, r.At), e)
	})
}

// SalvagedBacklog is the events that a spool holds for one receiver of a durable topic.
type SalvagedBacklog struct {
	Topic string
	To    Recipient

	found spool.Found
	parts []spool.Part
}

// SalvageBacklogs lists the durable backlogs in a directory of spool files, oldest first. Unlike [Salvage], it needs the
// manifest. It changes no file.
func SalvageBacklogs(dir string) ([]SalvagedBacklog, error) { return salvageBacklogs(spool.Dir(dir)) }

func salvageBacklogs(dir spool.FS) ([]SalvagedBacklog, error) {
	found, err := spool.Inspect(dir)
	if err != nil {
		return nil, err
	}
	var all []SalvagedBacklog
	for _, id := range slices.Sorted(maps.Keys(found.Backlogs)) {
		b := found.Backlogs[id]
		if !b.Durable || len(b.Parts) == 0 {
			continue
		}
		owner := parseOwner(b.Owner)
		topic, to := owner.recipient()
		all = append(all, SalvagedBacklog{Topic: topic, To: to, found: found, parts: b.Parts})
	}
	return all, nil
}

// Each passes the intact events to use in order, and returns the number of events that are damaged or missing.
func (b SalvagedBacklog) Each(use func(at time.Time, e proto.Event) error) (unreadable int, err error) {
	for _, p := range b.parts {
		n, err := backlog.Salvage(b.found, p, func(r spool.Record) error {
			e, err := proto.ParseTail(r.Data)
			if err != nil {
				unreadable++
				return nil
			}
			return use(time.Unix(0, r.At), e)
		})
		unreadable += int(n)
		if err != nil {
			return unreadable, err
		}
	}
	return unreadable, nil
}
