package latest

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"

	"floe/transport/ice/proto"
)

// A file has fileMagic, the cluster's id, the writer's era, frames of values with their lengths, and a CRC-32 of all that. The
// magic ends with the number of the format.
const fileMagic = "floevals1"

var errFile = errors.New("it is damaged, or from a newer release")

// saved is the content of a file.
type saved struct {
	clusterID string
	era       era
	frames    [][]byte
}

func (f *saved) encode() []byte {
	b := proto.AppendInt64(proto.AppendString([]byte(fileMagic), f.clusterID), int64(f.era))
	for _, frame := range f.frames {
		b = proto.AppendString(b, frame)
	}
	return binary.LittleEndian.AppendUint32(b, crc32.ChecksumIEEE(b))
}

func decodeSaved(b []byte) (*saved, error) {
	end := len(b) - crc32.Size
	if end < len(fileMagic) || !bytes.HasPrefix(b, []byte(fileMagic)) || crc32.ChecksumIEEE(b[:end]) != binary.LittleEndian.Uint32(b[end:]) {
		return nil, errFile
	}

	d := decoderOf(b[len(fileMagic):end])
	f := &saved{clusterID: d.String(), era: era(d.Int64())}
	for d.Left() > 0 && d.Err() == nil {
		f.frames = append(f.frames, d.Bytes())
	}
	if d.Err() != nil {
		return nil, errFile
	}
	return f, nil
}

// save returns all values.
func (s *Store) save() *saved {
	s.lock()
	defer s.unlock()
	f := &saved{clusterID: s.clusterID, era: s.clock.era}

	var w frameWriter
	for _, slot := range s.changes.after(0) {
		if len(w.frame) == 0 {
			w.frame = frameHead{index: s.view.Index}.append(nil)
		}
		v := slot.value
		if v.stamp.era > s.clock.era { // former eras are ordered by their numbers, and the present one is about to become one
			v.stamp.era = s.clock.era - 1
		}
		w.addValue(slot, &v)

		if w.isFull() {
			f.frames = append(f.frames, w.frame)
			w = frameWriter{}
		}
	}
	if len(w.frame) > 0 {
		f.frames = append(f.frames, w.frame)
	}
	return f
}

// succeed gives a store that is not in use yet a later era than that of its file, whatever the wall clock says. The origin keeps it
// apart from those of the other nodes.
func (s *Store) succeed(f *saved) { s.clock.era = max(s.clock.era, f.era+1+era(s.clock.origin)) }

// load merges the values of a file. It leaves in f the frames with topics that the view may not have yet.
func (s *Store) load(f *saved) error {
	s.beginChange()
	defer s.endChange(nil)
	if s.clusterID == "" {
		return nil
	}

	frames := f.frames
	f.frames = nil
	if f.clusterID != s.clusterID {
		return nil
	}
	for _, frame := range frames {
		r := frameReader{store: s, d: decoderOf(frame)}
		head := readFrameHead(r.d)
		if err := r.readRecords(); err != nil {
			return err
		}
		if r.hasUnknownTopic && head.index > s.view.Index {
			f.frames = append(f.frames, frame)
		}
	}
	return nil
}
