package latest

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"slices"

	"floe/transport/ice/proto"
)

// A file is a series of records, each of which is synced before the next is written. A record has recordMagic, its own offset in
// the file, blocks with their lengths, an empty block, and a CRC-32 of all that. The first block is the head, and the others are
// frames of values. The magic ends with the number of the format.
const (
	magicPrefix = "floevals"
	recordMagic = magicPrefix + "2"
	// wholeFileMagic begins the file of v0.16.0. That has the cluster's id, the writer's era, frames with their heads and lengths,
	// and a CRC-32 of all that.
	wholeFileMagic = magicPrefix + "1"
)

var errFile = errors.New("it is damaged, or from a newer release; check the disk")

// emptyWholeFile is a file of v0.16.0 without a cluster, an era and values.
var emptyWholeFile = func() []byte {
	b := proto.AppendInt64(proto.AppendString([]byte(wholeFileMagic), ""), 0)
	return binary.LittleEndian.AppendUint32(b, crc32.ChecksumIEEE(b))
}()

// savedValue is a slot as it is saved.
type savedValue struct {
	topic    period
	value    Value
	arrivals arrivals
}

// recordHead describes the node when it wrote a record.
type recordHead struct {
	clusterID string
	index     uint64 // of its view
	eras      []stay
	isFinal   bool // the node stops
}

// record is what one write adds to a file.
type record struct {
	recordHead
	// cleared has the topics whose values in earlier records have ended.
	cleared []period
	values  []savedValue
}

// writeTo writes the record for an offset of its file, and returns its length.
func (r *record) writeTo(file io.Writer, offset int64) (length int64, err error) {
	sum := crc32.NewIEEE()
	write := func(parts ...[]byte) {
		for _, part := range parts {
			if err == nil {
				_, err = io.MultiWriter(file, sum).Write(part)
				length += int64(len(part))
			}
		}
	}
	writeBlock := func(block []byte) { write(binary.LittleEndian.AppendUint32(nil, uint32(len(block))), block) }

	write(proto.AppendInt64([]byte(recordMagic), offset))
	writeBlock(r.encodeHead())
	var w frameWriter
	for i := range r.values {
		saved := &r.values[i]
		w.addValue(saved.topic, &saved.value, saved.arrivals)
		if w.isFull() || i == len(r.values)-1 {
			writeBlock(w.frame)
			w = frameWriter{frame: w.frame[:0]}
		}
	}
	writeBlock(nil)
	write(binary.LittleEndian.AppendUint32(nil, sum.Sum32()))
	return length, err
}

func (r *record) encodeHead() []byte {
	b := proto.AppendBool(appendNumber(proto.AppendString(nil, r.clusterID), r.index), r.isFinal)
	b = proto.AppendSize(b, len(r.eras))
	for _, s := range r.eras {
		b = proto.AppendInt64(proto.AppendInt64(b, int64(s.era)), s.left)
	}
	b = proto.AppendSize(b, len(r.cleared))
	for _, p := range r.cleared {
		b = p.append(b)
	}
	return b
}

// blocksAt returns the blocks of the record at an offset of a file, and its end. It returns nil unless the record is intact.
func blocksAt(file []byte, offset int) (blocks [][]byte, end int) {
	d := decoderOf(file[offset:])
	if string(d.Next(len(recordMagic))) != recordMagic || d.Int64() != int64(offset) {
		return nil, 0
	}
	for size := d.Int32(); size > 0; size = d.Int32() {
		blocks = append(blocks, d.Next(int(size)))
	}

	summed := file[offset : len(file)-d.Left()]
	if sum := uint32(d.Int32()); d.Err() != nil || sum != crc32.ChecksumIEEE(summed) {
		return nil, 0
	}
	return blocks, len(file) - d.Left()
}

// hasRecordAfter reports whether a file has an intact record beyond an offset.
func hasRecordAfter(file []byte, offset int) bool {
	for offset < len(file) {
		distance := bytes.Index(file[offset+1:], []byte(recordMagic))
		if distance < 0 {
			return false
		}
		offset += 1 + distance
		if blocks, _ := blocksAt(file, offset); blocks != nil {
			return true
		}
	}
	return false
}

// saved is the sum of a node's files. Of two values of a slot it has the later record's, whatever their stamps: a change of the era
// can lower a stamp.
type saved struct {
	recordHead // of the last record
	byTopic    map[period]map[string]savedValue
}

func newSaved() *saved { return &saved{byTopic: map[period]map[string]savedValue{}} }

// addFile adds the next file. A crash may have torn its last record.
func (f *saved) addFile(file []byte) error {
	if bytes.HasPrefix(file, []byte(wholeFileMagic)) {
		return f.addWholeFile(file)
	}
	if format, _ := bytes.CutPrefix(file, []byte(magicPrefix)); len(format) < len(file) && len(format) > 0 && format[0] > '2' {
		return errFile
	}

	for offset := 0; offset < len(file); {
		blocks, end := blocksAt(file, offset)
		if blocks == nil && hasRecordAfter(file, offset) {
			return errFile
		}
		if blocks == nil {
			f.isFinal = false
			return nil
		}
		if err := f.addRecord(blocks); err != nil {
			return err
		}
		offset = end
	}
	return nil
}

func (f *saved) addRecord(blocks [][]byte) error {
	d := decoderOf(blocks[0])
	head := recordHead{clusterID: d.String(), index: readNumber(d), isFinal: d.Bool()}
	for n := d.Size(); n > 0 && d.Err() == nil; n-- {
		head.eras = append(head.eras, stay{era(d.Int64()), d.Int64()})
	}
	f.setHead(head)
	for n := d.Size(); n > 0 && d.Err() == nil; n-- {
		delete(f.byTopic, readPeriod(d))
	}
	if d.Err() != nil {
		return errFile
	}

	for _, frame := range blocks[1:] {
		if err := f.addFrame(decoderOf(frame)); err != nil {
			return err
		}
	}
	return nil
}

func (f *saved) setHead(head recordHead) {
	if head.clusterID != f.clusterID { // the ids of topics mean something else in another cluster
		clear(f.byTopic)
	}
	f.recordHead = head
}

func (f *saved) addFrame(d *proto.Decoder) error {
	var topic period
	for d.Left() > 0 && d.Err() == nil {
		switch d.Byte() {
		case recordTopic:
			topic = readPeriod(d)
		case recordValue:
			v, arrived := readValue(d)
			parts, err := proto.ParseTail(v.Tail)
			if err != nil {
				return errFile
			}
			if f.byTopic[topic] == nil {
				f.byTopic[topic] = map[string]savedValue{}
			}
			f.byTopic[topic][string(appendName(nil, &parts))] = savedValue{topic, v, arrived}
		default:
			return errFile
		}
	}

	if d.Err() != nil {
		return errFile
	}
	return nil
}

// addWholeFile adds the file that v0.16.0 wrote at a clean stop. It has all values, so it replaces the earlier files.
func (f *saved) addWholeFile(file []byte) error {
	end := len(file) - crc32.Size
	if end < len(wholeFileMagic) || crc32.ChecksumIEEE(file[:end]) != binary.LittleEndian.Uint32(file[end:]) {
		return errFile
	}

	d := decoderOf(file[len(wholeFileMagic):end])
	clear(f.byTopic)
	f.recordHead = recordHead{clusterID: d.String(), isFinal: true}
	last := stay{era: era(d.Int64())}
	for d.Left() > 0 && d.Err() == nil {
		frame := decoderOf(d.Bytes())
		f.index = max(f.index, readFrameHead(frame).index)
		if err := f.addFrame(frame); err != nil {
			return err
		}
	}
	if d.Err() != nil {
		return errFile
	}

	for _, saved := range f.values() {
		if saved.value.stamp.era == last.era {
			last.left = max(last.left, saved.value.stamp.time)
		}
	}
	f.eras = []stay{last}
	return nil
}

// values returns all values, the oldest first.
func (f *saved) values() (all []savedValue) {
	for _, slots := range f.byTopic {
		for _, saved := range slots {
			all = append(all, saved)
		}
	}
	slices.SortFunc(all, func(a, b savedValue) int {
		return cmp.Or(a.value.stamp.compareEnded(b.value.stamp), cmp.Compare(a.topic.id, b.topic.id))
	})
	return all
}
