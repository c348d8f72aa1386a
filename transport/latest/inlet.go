package latest

import (
	"errors"
	"math"

	"floe/cluster/wake"
	"floe/topics"
	"floe/transport/ice/proto"
)

// errOtherEra means that two nodes cannot compare their stamps yet. The stream is opened again once one has changed its era.
var errOtherEra = errors.New("the nodes have different clocks")

// noSurvey is the position of a request that needs no versions.
const noSurvey = math.MaxUint64

// inlet is the end of a stream at which this node gets another's values. Its fields are guarded by Store.mu.
type inlet struct {
	store  *Store
	node   string      // the other node
	origin origin      // of its process
	ready  wake.Signal // next may have a frame
	frames [][]byte    // to be sent

	// request numbers this end's requests, and surveyed is the one after which the last survey has ended.
	request, surveyed uint64

	// early is the first frame with a topic or a policy that this node's view does not have yet. It is zero if there was none.
	early frameHead
	// isLeaving is set while the other node is stopping, and waits to learn whether this one has its values.
	isLeaving bool
}

// addInlet takes the first frame of another node's outlet, which must be recent. The caller must close the result.
func (s *Store) addInlet(node string, frame []byte) (*inlet, error) {
	h, err := readHello(frame)
	if err != nil {
		return nil, err
	}

	s.lock()
	defer s.unlock()
	if h.now.era != s.clock.era {
		if !s.clock.yieldsTo(h.now.era, h.shared) {
			return nil, errOtherEra
		}
		s.enterEra(h.now.era, h.now.time)
	}
	s.clock.shared = true
	s.clock.hear(h.now.time)

	added := &inlet{store: s, node: node, origin: h.now.origin, ready: wake.NewSignal()}
	s.inlets[added] = true
	for i := range s.inlets {
		if i == added {
			i.want(0)
		} else {
			i.want(noSurvey)
		}
	}
	s.repeat(receiverID{}) // that node may have delivered values while it could not say so
	return added, nil
}

// close has the other nodes survey all values, because the lost node may have given them some that this one lacks.
func (i *inlet) close() {
	s := i.store
	s.lock()
	defer s.unlock()
	if !s.inlets[i] {
		return
	}

	delete(s.inlets, i)
	clear(s.fetching)
	for other := range s.inlets {
		other.want(0)
	}
}

// want requests the versions after a position, and says which origins this node hears. Its own is one of them.
func (i *inlet) want(after uint64) {
	i.request++
	frame := proto.AppendSize(appendNumber(appendNumber([]byte{recordWant}, i.request), after), 1+len(i.store.inlets))
	frame = proto.AppendInt32(frame, int32(i.store.clock.origin))
	for heard := range i.store.inlets {
		frame = proto.AppendInt32(frame, int32(heard.origin))
	}
	i.send(frame)
}

func (i *inlet) send(frame []byte) {
	if len(frame) > 0 {
		i.frames = append(i.frames, frame)
		i.ready.Notify()
	}
}

// next appends the next frame to dst, which must be empty. The result is empty if nothing is due.
func (i *inlet) next(dst []byte) ([]byte, error) {
	i.store.lock()
	defer i.store.unlock()
	if !i.store.inlets[i] {
		return nil, errEnded
	}
	if len(i.frames) == 0 {
		return dst, nil
	}

	dst = append(dst, i.frames[0]...)
	i.frames[0] = nil
	i.frames = i.frames[1:]
	return dst, nil
}

// handle takes a frame of the outlet.
func (i *inlet) handle(frame []byte) error {
	s := i.store
	s.lock()
	defer s.unlock()
	if !s.inlets[i] {
		return errEnded
	}

	d := decoderOf(frame)
	head := readFrameHead(d)
	s.clock.hear(head.time)

	r := frameReader{store: s, d: d, inlet: i}
	err := r.readRecords()
	if r.hasUnknownTopic && head.index > s.view.Index {
		i.noteEarly(head)
	}
	i.send(r.fetches)
	s.noteProgress()
	return err
}

func (i *inlet) noteEarly(head frameHead) {
	if i.early.index == 0 {
		i.early = head
	}
	i.early.after = min(i.early.after, head.after)
}

// retryEarly requests again what has come too early, once the view has caught up.
func (i *inlet) retryEarly() {
	if i.early.index != 0 && i.store.view.Index >= i.early.index {
		i.want(i.early.after)
		i.early = frameHead{}
	}
}

// hasAll reports whether this node has all that the other had at its last survey.
func (i *inlet) hasAll() bool {
	return i.surveyed == i.request && i.early.index == 0 && len(i.store.fetching) == 0
}

func (i *inlet) isComplete() bool {
	i.store.lock()
	defer i.store.unlock()
	return i.hasAll()
}

// noteProgress follows whatever may have completed an inlet. It answers the stopping nodes whose values this one has taken, or will
// not keep.
func (s *Store) noteProgress() {
	s.checkMajority()
	for i := range s.inlets {
		if i.isLeaving && (s.stopping || i.hasAll()) {
			i.isLeaving = false
			i.send(proto.AppendBool([]byte{recordTaken}, !s.stopping))
		}
	}
	s.progress.Fire()
}

// frameReader applies the records of an outlet's frame. The store must be locked.
type frameReader struct {
	store *Store
	d     *proto.Decoder
	inlet *inlet

	topic           *topic // of the following records; nil if the view lacks it or its period
	hasUnknownTopic bool
	fetches         []byte // the answer
}

func (r *frameReader) readRecords() error {
	d := r.d
	for d.Left() > 0 && d.Err() == nil {
		switch kind := d.Byte(); {
		case kind == recordTopic:
			r.readTopic()
		case kind == recordValue:
			if err := r.readValue(); err != nil {
				return err
			}
		case kind == recordVersion:
			r.readVersion()
		case kind == recordRepeat:
			r.store.repeat(receiverID{topics.ID(readNumber(d)), readNumber(d)})
		case kind == recordEnd:
			r.inlet.surveyed = readNumber(d)
			r.inlet.isLeaving = d.Bool()
		default:
			return errFrame
		}
	}
	return d.Err()
}

func (r *frameReader) readTopic() {
	p := readPeriod(r.d)
	r.topic = r.store.open(p.id)
	if r.topic == nil || r.topic.period != p {
		r.topic = nil
		r.hasUnknownTopic = true
	}
}

func (r *frameReader) readValue() error {
	s := r.store
	v, arrived := readValue(r.d)
	parts, err := proto.ParseTail(v.Tail)
	if r.d.Err() != nil || err != nil {
		return errFrame
	}
	if r.topic == nil {
		return nil
	}

	s.name = appendName(s.name[:0], &parts)
	s.merge(r.topic, s.name, v, arrived, false)

	if len(s.fetching) > 0 {
		id := slotID{r.topic.id, string(s.name)}
		if s.clock.compare(v.stamp, s.fetching[id].stamp) >= 0 {
			delete(s.fetching, id)
		}
	}
	return nil
}

// readVersion fetches a slot if this node lacks something of it, unless it is being fetched from another node.
func (r *frameReader) readVersion() {
	s := r.store
	name := r.d.Bytes()
	offered := version{stamp: readStamp(r.d), arrivals: r.d.Int64()}
	if r.topic == nil || r.d.Err() != nil {
		return
	}
	if slot := r.topic.slots[string(name)]; slot != nil && !s.adds(offered, slot.version()) {
		return
	}

	id := slotID{r.topic.id, string(name)}
	if coming, found := s.fetching[id]; found && !s.adds(offered, coming) {
		return
	}
	s.fetching[id] = offered
	r.fetches = proto.AppendString(appendNumber(append(r.fetches, recordFetch), uint64(id.topic)), name)
}

// adds reports whether a slot of the offered version may have something that one of the known version lacks.
func (s *Store) adds(offered, known version) bool {
	order := s.clock.compare(offered.stamp, known.stamp)
	return order > 0 || order == 0 && offered.arrivals != known.arrivals
}
