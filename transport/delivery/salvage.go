package delivery

import (
	"time"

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
