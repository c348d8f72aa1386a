package spool

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
)

// A manifest of format 3 is a header and one line for each change: the CRC-32C of its JSON, a colon, and the JSON.
//
// Ignoring a committed change would deliver events twice, so damage must not be mistaken for an append that a crash
// tore. The header therefore has a length up to which the file is known to be synced. It is overwritten after each
// sync, and stated twice because that write may be torn too.
const (
	journalMagic = "floe spool 3 "
	journalHead  = journalMagic + "%016x %016x\n"
	headSize     = len(journalMagic) + 2*17
	checksumSize = 9
	// minJournal is how much may be appended to a small manifest before it is compacted. A large one may double.
	minJournal = 256 << 10
)

type journal struct {
	state       Change // the sum of all changes, including those that failed
	size, limit int64  // of the file; nothing is appended once size reaches limit
	marked      bool   // see markerName
}

// Commit durably applies a change to the manifest, normally with one append and one sync. A change that fails may take
// effect all the same, and does so with the next one that succeeds. A manifest without backlogs is stored as no file.
func (s *Spool) Commit(c Change) error {
	j := &s.journal
	j.state.apply(c)
	var err error
	switch {
	case len(j.state.Backlogs) == 0:
		clear(j.state.Ends)
		err = s.Forget()
	case j.size >= j.limit || c.Clean:
		err = s.compact()
	default:
		err = s.appendChange(c)
	}
	if err != nil {
		j.limit = 0 // a file whose sync has failed cannot be trusted again
		return err
	}
	s.markDurable(c)
	return nil
}

// Forget durably deletes the manifest's file. The next [Spool.Commit] restores it. It fails if a backlog is durable.
func (s *Spool) Forget() error {
	if s.journal.state.hasDurable() {
		return errors.New("the manifest lists durable backlogs")
	}
	s.journal.limit = 0
	if err := s.unmark(); err != nil {
		return err
	}
	// A spare that outlasts the manifest would report it as missing.
	if err := s.removeSynced(spareName); err != nil {
		return err
	}
	return s.removeSynced(manifestName)
}

// removeSynced durably deletes a file. It syncs even if the file is gone, since that deletion may not have been synced.
func (s *Spool) removeSynced(name string) error {
	if err := unlessMissing(s.fs.Remove(name)); err != nil {
		return err
	}
	return unlessMissing(s.fs.SyncDir())
}

func (s *Spool) appendChange(c Change) error {
	j := &s.journal
	line, err := c.line()
	if err != nil {
		return err
	}
	f, err := s.fs.Open(manifestName, os.O_WRONLY)
	if err != nil {
		return err
	}
	if err = writeSynced(f, line, j.size); err == nil {
		s.copyToSpare(line, j.size)
		j.size += int64(len(line))
		_, err = f.WriteAt(head(j.size), 0)
	}
	return errors.Join(err, f.Close())
}

// compact replaces the file with one that has a single change. At a clean stop it uses format 2 if it can, so that the
// backlogs survive a downgrade.
func (s *Spool) compact() error {
	j := &s.journal
	if j.state.Clean {
		j.state.closeRanges()
		if text := j.state.asSnapshot(); text != nil {
			j.limit = 0
			return s.replace(text)
		}
	}
	ends := map[uint64]End{}
	for r := range j.state.ranges() {
		if r.Open {
			ends[r.Log] = j.state.Ends[r.Log]
		}
	}
	j.state.Ends = ends
	line, err := j.state.line()
	if err != nil {
		return err
	}
	j.size = int64(headSize + len(line))
	j.limit = j.size + max(j.size, minJournal)
	return s.replace(append(head(j.size), line...))
}

func (s *Spool) replace(text []byte) error {
	const name = manifestName + ".new"
	if err := s.fs.Lock(); err != nil {
		return err
	}
	f, err := s.fs.Open(name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC)
	if err != nil {
		return err
	}
	// Linux caches a large write in large units, and overwriting the header would dirty a whole one at each commit.
	n, err := f.WriteAt(text[:min(len(text), blockSize)], 0)
	if err == nil {
		err = writeSynced(f, text[n:], int64(n))
	}
	if err := errors.Join(err, f.Close()); err != nil {
		_ = s.fs.Remove(name) // the next attempt overwrites it
		return err
	}
	if err := s.fs.Rename(name, manifestName); err != nil {
		return err
	}
	if err := unlessMissing(s.fs.Remove(spareName)); err != nil {
		return err
	}
	if err := s.fs.SyncDir(); err != nil {
		return err
	}
	s.copyToSpare(text, 0)
	return nil
}

func writeSynced(f File, b []byte, offset int64) error {
	if _, err := f.WriteAt(b, offset); err != nil {
		return err
	}
	return f.Sync()
}

func head(synced int64) []byte { return fmt.Appendf(nil, journalHead, synced, synced) }

func (c Change) line() ([]byte, error) {
	body, err := json.Marshal(c)
	return frame(body), err
}

func frame(body []byte) []byte {
	return fmt.Appendf(nil, "%08x:%s\n", crc32.Checksum(body, castagnoli), body)
}

func parseJournal(text []byte) (Change, error) {
	m := NewChange()
	if len(text) < headSize {
		return m, errCorrupt
	}
	var synced, again int
	if _, err := fmt.Sscanf(string(text[:headSize]), journalHead, &synced, &again); err != nil || synced != again {
		synced = headSize + 1
	}
	read := headSize
	for line := range bytes.Lines(text[headSize:]) {
		body := line[min(checksumSize, len(line)-1) : len(line)-1]
		if intact := frame(body); !bytes.Equal(line, intact) {
			// A torn line is short or has zeros. Any other was complete once.
			complete := line[len(line)-1] == '\n' || bytes.Equal(line[:len(line)-1], intact[:len(intact)-1])
			if complete && bytes.IndexByte(line, 0) < 0 {
				return m, errCorrupt
			}
			break
		}
		var c Change
		if err := json.Unmarshal(body, &c); err != nil {
			return m, err
		}
		m.apply(c)
		read += len(line)
	}
	if read < synced {
		return m, errCorrupt
	}
	return m, nil
}
