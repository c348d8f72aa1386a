package proto

// Event is one element of the sequence that TopicLink.forward carries. Its byte slices alias the message.
type Event struct {
	Operation []byte
	Mode      byte
	Encaps    []byte // the parameter encapsulation, or empty if there are no parameters
	Context   Context
}

const (
	eventMinSize = 4 // one byte for each of the four fields
	modeMax      = int(ModeIdempotent)
)

// EventOf converts a request to a topic's publisher object into an event.
func EventOf(r *Request) Event {
	return Event{Operation: r.Operation, Mode: r.Mode, Encaps: r.Encaps, Context: r.Context}
}

// ParseTail decodes an event from the bytes in [Request.Tail].
func ParseTail(tail []byte) (Event, error) {
	d := Decoder{buf: tail, encoding: Encoding10}
	e := Event{Operation: d.Bytes(), Mode: d.Byte(), Context: d.Context(), Encaps: d.Encapsulation()}
	return e, d.err
}

// AppendTail appends the event in the form of Request.Tail.
func (e *Event) AppendTail(dst []byte) []byte {
	if len(e.Encaps) == 0 {
		dst = AppendTail(dst, e.Operation, e.Mode, e.Context, nil)
		return AppendEmptyEncapsulation(dst, Encoding11)
	}
	return AppendTail(dst, e.Operation, e.Mode, e.Context, e.Encaps)
}

// Event reads an event.
func (d *Decoder) Event() Event {
	e := Event{Operation: d.Bytes(), Mode: byte(d.Enum(modeMax)), Encaps: d.Bytes(), Context: d.Context()}
	if len(e.Encaps) == 0 {
		return e
	}
	inner := Decoder{buf: e.Encaps}
	inner.Encapsulation()
	if inner.err != nil || inner.Left() > 0 {
		d.fail("event whose data is not one encapsulation")
	}
	return e
}

// ForEachEvent decodes the parameters of a TopicLink.forward() call, and calls f for each event in order. It validates
// the entire sequence first, so that a malformed message delivers nothing.
func ForEachEvent(encaps []byte, f func(Event)) error {
	d, err := OpenEncapsulation(encaps)
	if err != nil {
		return err
	}
	check := d
	for range check.SeqSize(eventMinSize) {
		check.Event()
	}
	if err := check.Finish(); err != nil {
		return err
	}
	for range d.SeqSize(eventMinSize) {
		f(d.Event())
	}
	return nil
}

// AppendEvent appends one event. An invalid mode is written as ModeNormal, because the receiver would otherwise reject
// the entire sequence.
func AppendEvent(dst []byte, e *Event) []byte {
	dst = AppendString(dst, e.Operation)
	dst = append(dst, wireMode(e.Mode))
	dst = AppendString(dst, e.Encaps)
	return AppendContext(dst, e.Context)
}

func wireMode(mode byte) byte {
	if int(mode) > modeMax {
		return ModeNormal
	}
	return mode
}

// EventSize returns the number of bytes AppendEvent appends for e.
func EventSize(e *Event) int {
	return sizeLen(len(e.Operation)) + len(e.Operation) + 1 +
		sizeLen(len(e.Encaps)) + len(e.Encaps) + max(1, len(e.Context))
}

func sizeLen(n int) int {
	if n < 255 {
		return 1
	}
	return 5
}

// AppendForward appends a Request message that calls TopicLink.forward() on target (see AppendTarget) with the given
// events and request context. The caller must keep the message within the size limit; see EventSize.
func AppendForward(dst []byte, id int32, target []byte, context Context, events []Event) []byte {
	start := len(dst)
	dst = AppendRequestPrefix(dst, id, target, 0)
	dst = AppendTail(dst, "forward", ModeNormal, context, nil)
	dst, encaps := BeginEncapsulation(dst, Encoding11)
	dst = AppendSize(dst, len(events))
	for i := range events {
		dst = AppendEvent(dst, &events[i])
	}
	return PatchSize(EndEncapsulation(dst, encaps), start, 0)
}
