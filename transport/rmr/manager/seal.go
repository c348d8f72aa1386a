package manager

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"time"

	"floe/fsm"
)

// This file makes the library refuse a split table that has messages of another table in it.
//
// The library's only check is the number of route records, and two tables of one shape have equal numbers. So each
// message is padded to a positive multiple of sealUnit records, except the first, whose number identifies the node. A
// foreign message then makes the count too high, and a foreign start leaves the wrong remainder.

const (
	// sealUnit is the number of nodes whose tables can be told apart.
	sealUnit = 8
	// padding is a record that counts, but applies to no sender.
	padding = "del|0,-|0\n"
	// sealRoom is the part of each message that is reserved for padding and a longer end record.
	sealRoom = sealUnit*len(padding) + 16
)

// paddedRecords holds the messages of a table without its start and end records.
type paddedRecords struct {
	texts [][]byte
	count int
}

func pad(texts [][]byte) (p paddedRecords) {
	for _, text := range texts {
		out, count := make([]byte, 0, len(text)+sealRoom), 0
		for record := range bytes.Lines(text) {
			switch keyword, _, _ := bytes.Cut(record, []byte("|")); string(keyword) {
			case "mse", "del":
				count++
				fallthrough
			case "mme_ar", "mme_del":
				out = append(out, record...)
			}
		}
		missing := sealUnit - count%sealUnit
		p.texts, p.count = append(p.texts, append(out, strings.Repeat(padding, missing)...)), p.count+count+missing
	}
	return p
}

// canSeal reports whether to seal a table. The only counted end that cannot crash the library is that of an updatert, which
// is ignored until the app has had a full table. A table that could overflow the library's queue is left to withoutCount,
// because an old library must not acknowledge it unchecked.
func (s *session) canSeal(c *content) bool {
	hadTable := s.progress.lastSent != nil || s.progress.lateTablePossible
	return hadTable && !c.snapshot.mapOnly && len(c.texts) < libraryQueue-1
}

// seal returns the messages of c with a count that no mix of tables reaches.
func (s *session) seal(in *inputs, c *content) [][]byte {
	c.padOnce.Do(func() { c.padded = pad(c.texts) })
	kind, mark, last := "updatert", sealMark(in.view, s.node), len(c.texts)
	if c.full {
		kind = "newrt"
	}
	start := fmt.Appendf(nil, "%s|start|%s\n%s", kind, c.id, strings.Repeat(padding, mark))
	texts := append([][]byte{start}, c.padded.texts...)
	texts[last] = fmt.Appendf(slices.Clip(texts[last]), "updatert|end|%d\n", mark+c.padded.count)
	return texts
}

// trailer returns the message that follows a sealed table if the app does not acknowledge its end. A library before release
// 4.4.3 does acknowledge this empty update. An app that has had no full table after all ignores both updatert records, so
// this message ends its table.
func trailer(id string) []byte { return fmt.Appendf(nil, "updatert|start|%s\nnewrt|end\n", id) }

// withTrailer adds the trailer to the sealed table in flight if the app has needed one before. A route delta gets none,
// because its acknowledgement shows which library the app has; see deltaTrial.
func (s *session) withTrailer(texts [][]byte) [][]byte {
	switch p := s.inflight; {
	case s.conn.deltas.passed || p.routeDelta():
	case s.conn.needsTrailer:
		return append(texts, trailer(p.id))
	default:
		p.trailerDue = true
	}
	return texts
}

// sendTrailer writes the trailer once the app has had time to acknowledge without it. It returns the time until the next
// check.
func (s *session) sendTrailer(in *inputs, t tick) time.Duration {
	p := s.inflight
	if left := scaledBySize(min(s.deltaTimeout(in), readTime), p.size) - in.now.Sub(s.status.sentAt); left > 0 || t.queued {
		return min(max(left, readTime/10), p.untilLeaseCheck(in))
	}
	s.state, p.trailerDue, s.conn.needsTrailer, s.progress.partialTablePossible = stateSending, false, true, true
	s.emit(writeTable{s.conn, p.id, [][]byte{trailer(p.id)}, p.requested, p.leased})
	return idleWait
}

// sealMark returns a number below sealUnit that differs between the nodes that can serve one app: its home, which is a
// non-voter, and up to seven voters.
func sealMark(v *fsm.View, node string) int {
	voters := slices.DeleteFunc(slices.Clone(v.Servers), func(s fsm.Server) bool { return !s.Voter })
	return (slices.Index(voters, fsm.Server{ID: node, Voter: true}) + 1) % sealUnit
}
