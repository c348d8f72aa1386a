package delivery

// Flusher is a connection with pending output. Flush writes as much as it can without blocking, and leaves the rest to
// the connection's own goroutine.
type Flusher interface{ Flush() }

// Burst collects the connections that got output while a protocol adapter processed one read. The adapter's goroutine
// then writes to each of them once, with [Burst.Flush]. That avoids waking another goroutine, which costs more than
// sending a single event.
//
// The zero value is ready for use by one goroutine. With a nil *Burst, each connection wakes its own goroutine.
type Burst struct{ due []Flusher }

// Later adds a connection to be flushed. If b is nil it returns false, and the connection must flush itself.
func (b *Burst) Later(f Flusher) bool {
	if b == nil {
		return false
	}
	b.due = append(b.due, f)
	return true
}

// Flush flushes the collected connections.
func (b *Burst) Flush() {
	for i, f := range b.due {
		b.due[i] = nil
		f.Flush()
	}
	b.due = b.due[:0]
}
