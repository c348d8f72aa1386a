package delivery

import (
	"fmt"

	"floe/topics"
	"floe/transport/ice/proto"
	"floe/transport/internal/failed"
)

// setAside adds lines to a file of failed events, within the limit of the spool.
func (b *Budget) setAside(path string, lines []byte) error {
	return b.store.WriteBeside(int64(len(lines)), func() error { return b.failed.Append(path, lines) })
}

// FailedDir returns the files of failed events, for the HTTP server.
func (h *Hub) FailedDir() *failed.Dir { return h.budget.failed }

// FailedEvents counts the events that are set aside, because their receivers could not take them.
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

// describeFailed returns the status line for a file of failed events.
func (h *Hub) describeFailed(f failed.File) string {
	receiver := "a subscriber"
	if f.Kind().Link {
		receiver = "a link"
	}
	cause, repair := receiver+" kept failing on", ""
	if f.For.Subscriber != "" || f.For.Link != "" {
		cause = "it kept failing on"
	}
	addressee := describeAddressee(f.For)
	if group, found := h.failedGroup(f.For); found {
		receiver = "its workers"
		cause = "its workers failed on"
		addressee = group.String() + ": "
	}
	if f.Kind().TooLarge {
		cause, repair = "are too large for "+receiver, "raise the message size limit that they exceed, "
	}
	return fmt.Sprintf("%sevents that %s are set aside in %s on node %s (%s); %sdeliver them with floe failed replay, "+
		"or delete them with floe failed discard", addressee, cause, f.Path, h.config.Node, eventCount(f.Events), repair)
}

// failedGroup returns the queue group that failed events are for, if they are for one.
func (h *Hub) failedGroup(a failed.Addressee) (group party, found bool) {
	id, err := proto.ParseIdentity(a.Subscriber)
	if _, ok := topics.GroupName(a.Subscriber); err != nil || !ok {
		return party{}, false
	}
	group = party{kind: "subscriber", topic: a.Topic, name: labelOf(topics.Identity(id))}.resolve(h.cluster.View())
	return group, group.kind == groupKind
}

// describeAddressee returns a prefix that names as much of a receiver as is known.
func describeAddressee(a failed.Addressee) string {
	switch {
	case a.Subscriber != "":
		return fmt.Sprintf("subscriber %q of topic %q: ", a.Subscriber, a.Topic)
	case a.Link != "":
		target := a.Link
		if id, err := proto.ParseIdentity(a.Link); err == nil {
			target = linkName(topics.Identity(id))
		}
		return fmt.Sprintf("the link from topic %q to %q: ", a.Topic, target)
	case a.Topic != "":
		return fmt.Sprintf("topic %q: ", a.Topic)
	}
	return ""
}
