package delivery

// setAside adds lines to a file of failed events, within the limit of the spool.
func (b *Budget) setAside(path string, lines []byte) error {
	return b.store.WriteBeside(int64(len(lines)), func() error { return b.failed.Append(path, lines) })
}

// FailedEvents counts the events that are set aside, because subscribers kept failing on them.
func (h *Hub) FailedEvents() (events int) {
	for _, f := range h.budget.failed.Files() {
		events += f.Events
	}
	return events
}

// GiveFailed passes the files of those events to send in pieces, for [Hub.AdoptFailed] on another node. It deletes the
// events that were sent, even after an error, and returns their number.
func (h *Hub) GiveFailed(send func(name string, lines []byte) error) (events int, err error) {
	return h.budget.failed.Move(send)
}

// AdoptFailed stores a piece from another node, and returns once it would survive a crash.
func (h *Hub) AdoptFailed(name string, lines []byte) error {
	return h.budget.setAside(h.budget.failed.Named(name), lines)
}
