package handover

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"

	"floe/topics"
	"floe/transport/delivery"
)

// wireParcel is a [delivery.Parcel] in the peer protocol. A batch is a MessagePack array of them.
type wireParcel struct {
	Cluster string        `codec:"c"`
	Topic   topics.ID     `codec:"t"`
	Events  []wireEvent   `codec:"e"`
	Shares  []wireShare   `codec:"s"`
	Durable bool          `codec:"d,omitempty"`
	Keep    time.Duration `codec:"k,omitempty"`
	Retry   time.Duration `codec:"r,omitempty"`
	// Sent is when the upload began, by the clock of the events' times.
	Sent int64 `codec:"w,omitempty"`
}

type wireEvent struct {
	Tail    []byte `codec:"b"`
	Time    int64  `codec:"t"`
	Foreign bool   `codec:"f,omitempty"`
	Note    []byte `codec:"n,omitempty"`
}

type wireShare struct {
	Serial   uint64 `codec:"s"`
	Label    []byte `codec:"l"`
	From     int    `codec:"f"`
	To       int    `codec:"t"`
	NameSize int    `codec:"n,omitempty"`
	Index    uint64 `codec:"i,omitempty"`
	Link     bool   `codec:"k,omitempty"`
	Orphan   bool   `codec:"o,omitempty"`
	Replayed bool   `codec:"r,omitempty"`
}

var msgpack codec.MsgpackHandle

func pack(v any) (data []byte) {
	codec.NewEncoderBytes(&data, &msgpack).MustEncode(v) // cannot fail for this package's types
	return data
}

func unpack(data []byte, to any) error { return codec.NewDecoderBytes(data, &msgpack).Decode(to) }

// encode returns a batch whose upload begins at sent.
func encode(parcels []delivery.Parcel, sent time.Time) []byte {
	all := make([]wireParcel, len(parcels))
	for i, p := range parcels {
		w := wireParcel{Cluster: p.Cluster, Topic: p.Topic, Durable: p.Durable, Keep: p.Keep, Retry: p.Retry, Sent: sent.UnixNano()}
		for j, e := range p.Events {
			tail, note := e.Split()
			w.Events = append(w.Events, wireEvent{tail, p.Times[j], e.Foreign(), note})
		}
		for _, s := range p.Shares {
			w.Shares = append(w.Shares, wireShare(s))
		}
		all[i] = w
	}
	return pack(all)
}

// decode reads a batch whose upload began at the time began of this node's clock. It converts the times of the events to
// that clock, so that they keep their age.
func decode(data []byte, began time.Time) (parcels []delivery.Parcel, err error) {
	var all []wireParcel
	if err := unpack(data, &all); err != nil {
		return nil, fmt.Errorf("decode the batch: %w", err)
	}
	for _, w := range all {
		clockDifference := began.UnixNano() - w.Sent

		p := delivery.Parcel{Cluster: w.Cluster, Topic: w.Topic, Durable: w.Durable, Keep: w.Keep, Retry: w.Retry}
		for _, e := range w.Events {
			event, err := delivery.NewEvent(e.Tail)
			if err != nil {
				return nil, fmt.Errorf("decode the batch: %w", err)
			}
			if e.Foreign {
				event.MarkForeign()
			}
			if len(e.Note) > 0 {
				event = event.WithNote(e.Note)
			}
			p.Events = append(p.Events, event)
			p.Times = append(p.Times, e.Time+clockDifference)
		}
		for _, s := range w.Shares {
			if s.From < 0 || s.From > s.To || s.To > len(p.Events) {
				return nil, errors.New("decode the batch: a share is out of range")
			}
			p.Shares = append(p.Shares, delivery.Share(s))
		}
		parcels = append(parcels, p)
	}
	return parcels, nil
}

// serials returns the receivers of a batch.
func serials(parcels []delivery.Parcel) (all []uint64) {
	for _, p := range parcels {
		for _, s := range p.Shares {
			all = append(all, s.Serial)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// count returns the number of events in a batch, once for each receiver.
func count(parcels []delivery.Parcel) (events int) {
	for _, p := range parcels {
		for _, s := range p.Shares {
			events += s.To - s.From
		}
	}
	return events
}
