package delivery

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"sort"
	"strings"
	"time"

	"floe/fsm"
	"floe/topics"
	"floe/transport/delivery/internal/backlog"
)

// savedOwner identifies a receiver across a restart. It is stored as JSON.
type savedOwner struct {
	Cluster string
	Topic   topics.ID
	Serial  uint64
	// Label guards against a serial that was reused after a cluster recovery.
	Label []byte
	// NameSize is the length of the identity's name, which ends the label. Releases up to v0.14.0 do not store it.
	NameSize int `json:",omitempty"`
	// Index is a Raft index at which the receiver existed. Releases up to v0.4.0 store neither it nor Link.
	Index uint64 `json:",omitempty"`
	Link  bool   `json:",omitempty"`
	// Target is the id of the floe cluster that a link leads to.
	Target string `json:",omitempty"`
	// Durable, Keep and Retry are from the policy under which the events were acknowledged.
	Durable bool          `json:",omitempty"`
	Keep    time.Duration `json:",omitempty"`
	Retry   time.Duration `json:",omitempty"`
	// ReplayedUntil is from [Receiver].
	ReplayedUntil int64 `json:",omitempty"`
	// Orphan is set once the receiver is gone, and its backlog is set aside.
	Orphan bool `json:",omitempty"`
	// Held and Note are the results of [Resumable.Suspend]. While the node runs, Note is from a crashNoter.
	Held []*Event `json:",omitempty"`
	Note []byte   `json:",omitempty"`
}

func parseOwner(text []byte) (o savedOwner) {
	if json.Unmarshal(text, &o) != nil {
		return savedOwner{} // it belongs to no cluster
	}
	return o
}

func (r *Receiver) identify() savedOwner {
	label := []byte(r.name + "\x00" + r.label())
	return savedOwner{Cluster: r.cluster, Topic: r.topic, Serial: r.serial, Label: label, NameSize: len(r.id.Name), Index: r.index, Link: r.link,
		Target: r.targetCluster(), Durable: r.Durable(), Keep: time.Duration(r.keep.Load()), Retry: r.Retry(),
		ReplayedUntil: r.replayedUntil.Load()}
}

func (r *Receiver) targetCluster() string {
	if l, ok := r.sender.(clusterLink); ok {
		return l.Cluster()
	}
	return ""
}

// savedOwner returns the receiver's entry in the manifest.
func (r *Receiver) savedOwner() json.RawMessage {
	o := r.identify()
	r.mu.Lock()
	last := r.final
	r.mu.Unlock()
	if last != nil {
		o = *last
	} else if s, ok := r.sender.(crashNoter); ok {
		o.Note = s.CrashNote()
	}
	return o.encode()
}

func (o savedOwner) encode() json.RawMessage {
	text, _ := json.Marshal(o) // cannot fail
	return text
}

// recipient parses the label. A label does not escape slashes, so without NameSize the first is taken to end the category.
func (o *savedOwner) recipient() (topic string, to Recipient) {
	topic, label, _ := strings.Cut(string(o.Label), "\x00")
	to = Recipient{Identity: topics.Identity{Name: label}, Link: o.Link}
	slash := strings.IndexByte(label, '/')
	if o.NameSize > 0 {
		slash = len(label) - o.NameSize - 1
	}
	if slash > 0 {
		to.Identity = topics.Identity{Category: label[:slash], Name: label[slash+1:]}
	}
	return topic, to
}

// describe returns the receiver as operators see it.
func (o *savedOwner) describe() *Owner {
	topic, to := o.recipient()
	if to.Link {
		return &Owner{Kind: "link", Topic: topic, Name: linkName(to.Identity)}
	}
	return &Owner{Kind: "subscriber", Topic: topic, Name: labelOf(to.Identity)}
}

// savedBacklog is a backlog of the previous process whose receiver is not open.
type savedBacklog struct {
	savedOwner
	cursor *backlog.Cursor
}

func (s *savedBacklog) events() int { return s.cursor.State().Events + len(s.Held) }

// Resume queues the backlogs that the previous process left in the spool. Call it once the replicated state is current,
// before the first event is published. Backlogs of receivers that were removed meanwhile are dropped or set aside. If the state is
// empty or too old to tell, they are kept until it has caught up.
func (h *Hub) Resume() {
	defer h.beginFeeding()
	h.mu.Lock()
	h.resumed = true
	h.mu.Unlock()
	h.sweep()
	h.awaitAdoptions()
}

// awaitAdoptions waits until the backlogs that are being resumed or handed over have reached their receivers.
func (h *Hub) awaitAdoptions() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for h.adoptions > 0 {
		h.adopted.Wait()
	}
}

func (h *Hub) endAdoption() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.adoptions--
	h.adopted.Broadcast()
}

// resumeSaved gives the saved backlogs to their receivers, as far as the view has those. h.mu must be held.
func (h *Hub) resumeSaved(v *fsm.View) {
	saved := h.budget.savedBacklogs()
	if !h.resumed || h.stopped || h.suspended || len(saved) == 0 {
		return
	}
	var started []*Receiver
	events, past := 0, removalsAfter(v, 0)
	var orphans []*orphan
	h.budget.setSaved(slices.DeleteFunc(slices.Clone(saved), func(s *savedBacklog) bool {
		n := s.events()
		if r := h.find(v, &s.savedOwner); r != nil {
			r.adopt(s)
			started, events = append(started, r), events+n
			return true
		}
		cause := s.goneFrom(v)
		if cause == nil {
			return false
		}
		if fate := s.fate(cause, past); fate != discarded {
			orphans = append(orphans, &orphan{savedBacklog: *s, fate: fate})
		} else {
			s.cursor.Close()
			h.discardUnqueued(&s.savedOwner, n, cause)
		}
		return true
	}))
	h.addOrphans(orphans...)
	if len(started) == 0 {
		return
	}
	h.log.Info("delivering the events saved at the last stop", "events", events, "receivers", len(started))
	h.adoptions++
	go h.startAdopters(started)
}

// startAdopters ends an adoption. It returns once the manifest lists the backlogs under their receivers.
func (h *Hub) startAdopters(adopters []*Receiver) {
	defer h.endAdoption()
	err := h.budget.store.Commit()
	for _, r := range adopters {
		r.start(err)
	}
}

// find opens the receiver that owns a backlog. It returns nil if the view lacks that receiver. h.mu must be held.
func (h *Hub) find(v *fsm.View, owner *savedOwner) *Receiver {
	t := h.handle(v.Graph.ByID(owner.Topic))
	if t == nil || lineageOf(v) != owner.Cluster || owner.Orphan {
		return nil
	}
	if t.receivers[owner.Serial] == nil && inTopic(v.Graph.ByID(t.id), owner.Serial) {
		t.build(v)
	}
	if r := t.receivers[owner.Serial]; r != nil && bytes.Equal(r.identify().Label, owner.Label) {
		return r
	}
	return nil
}

func inTopic(g *topics.Topic, serial uint64) bool {
	_, found := sort.Find(len(g.Subscriptions), func(i int) int { return cmp.Compare(serial, g.Subscriptions[i].Serial) })
	return found || hasLink(g, serial)
}

// adopt queues a saved backlog. The receiver sends nothing until start.
func (r *Receiver) adopt(s *savedBacklog) {
	if s.Durable {
		r.inheritDurable(s.Keep, s.Retry)
	}
	r.noteReplay(s.ReplayedUntil)
	if len(s.Held) == 0 { // the new manifest has to keep the note, for the case of another crash
		r.resumeSender(&s.savedOwner)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.resuming = &s.savedOwner
	r.failures.excuseUntil(time.Now().Add(r.hub.config.ResumeGrace))
	r.queue.inFlight += len(s.Held)
	r.queue.cursor.Adopt(s.cursor)
	r.queue.trim()
}

// start wakes the sender of an adopted backlog. The events that it held may be sent only once the old manifest, which
// lists them, has been replaced. err is the result of that.
func (r *Receiver) start(err error) {
	r.mu.Lock()
	owner := r.resuming
	r.mu.Unlock()
	switch {
	case owner == nil || len(owner.Held) == 0:
	case err == nil:
		r.resumeSender(owner)
	default:
		r.loseHeld(len(owner.Held), err)
	}
	r.mu.Lock()
	r.resuming = nil
	r.mu.Unlock()
	r.queueChanged()
}

func (r *Receiver) loseHeld(events int, cause error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.failures.state != closed {
		r.queue.Lose(events, QueueFull)
		r.reportLoss(lostFromQueue, events, cause.Error())
	}
}

func (r *Receiver) resumeSender(owner *savedOwner) {
	if sender, ok := r.sender.(Resumable); ok && owner.Note != nil {
		sender.Resume(owner.Held, owner.Note)
	}
}
