package native

import (
	"context"
	"encoding/binary"
	"fmt"
	"iter"
	"maps"
	"sync"

	"floe/topics/subject"
)

// pattern is the part of a subscription by subject that is sent to other nodes.
type pattern struct{ subject, group string }

const (
	patternHead = 8
	// patternFrame is the size at which writePatterns starts a new frame.
	patternFrame = 64 << 10
)

// changePattern adds change to the number of subscriptions with pattern p. Other nodes need the exact number only for
// queue groups. n.mu must be held.
func (n *Native) changePattern(p pattern, change int) {
	if n.patterns == nil {
		n.seq++
		return
	}
	before := n.patterns[p]
	after := before + change
	if after == 0 {
		delete(n.patterns, p)
	} else {
		n.patterns[p] = after
	}
	if p.group == "" && before > 0 && after > 0 {
		return
	}
	n.seq++
	for _, in := range n.inlets {
		if in.unsentPatterns != nil {
			in.unsentPatterns[p] = after
		}
	}
}

// allPatterns returns a copy of the subscription counts per pattern. The counts are maintained only after the first
// call, which spares a single-node cluster the cost. n.mu must be held.
func (n *Native) allPatterns() map[pattern]int {
	if n.patterns == nil {
		n.patterns = map[pattern]int{}
		for c := range n.clients {
			for _, s := range c.subs {
				for _, route := range s.routes {
					for p := range route.announced {
						n.patterns[p]++
					}
				}
			}
		}
	}
	return maps.Clone(n.patterns)
}

// writePatterns writes frames of the given type, with one entry for each pattern.
func writePatterns(s Stream, kind byte, counts map[pattern]int) error {
	var b []byte
	left := len(counts)
	for p, count := range removalsLast(counts) {
		b = binary.BigEndian.AppendUint16(b, uint16(len(p.subject)))
		b = binary.BigEndian.AppendUint16(b, uint16(len(p.group)))
		b = binary.BigEndian.AppendUint32(b, uint32(count))
		b = append(append(b, p.subject...), p.group...)
		if left--; left > 0 && len(b) < patternFrame {
			continue
		}
		if err := s.WriteFrame(frameHead(kind, 0), b); err != nil {
			return err
		}
		b = b[:0]
	}
	return nil
}

// removalsLast orders changes so that a pattern that replaces another leaves no gap.
func removalsLast(counts map[pattern]int) iter.Seq2[pattern, int] {
	return func(yield func(pattern, int) bool) {
		for _, removal := range []bool{false, true} {
			for p, count := range counts {
				if (count == 0) == removal && !yield(p, count) {
					return
				}
			}
		}
	}
}

var errPattern = fmt.Errorf("%w: invalid pattern", errFrame)

// applyPatterns applies a framePatterns body from the outlet's node.
func (n *Native) applyPatterns(o *outlet, b []byte) error {
	return readPatterns(b, func(p pattern, count int64) error {
		// New patterns may arrive before the removal of those that they replace, and each may have a private route.
		if max(len(o.patterns), len(o.readers)) > 4*maxNodeSubscriptions {
			return errPattern
		}
		n.setPattern(o, p, count)
		return nil
	})
}

// readPatterns calls apply for each entry of a frame that writePatterns wrote.
func readPatterns(b []byte, apply func(p pattern, number int64) error) error {
	for len(b) > 0 {
		if len(b) < patternHead {
			return errPattern
		}
		group := patternHead + int(binary.BigEndian.Uint16(b))
		end := group + int(binary.BigEndian.Uint16(b[2:]))
		if end > len(b) {
			return errPattern
		}
		p := pattern{string(b[patternHead:group]), string(b[group:end])}
		if !subject.ValidPattern(p.subject) {
			return errPattern
		}
		if err := apply(p, int64(binary.BigEndian.Uint32(b[4:]))); err != nil {
			return err
		}
		b = b[end:]
	}
	return nil
}

func (n *Native) setPattern(o *outlet, p pattern, count int64) {
	if members, ok := p.cutReaders(); ok {
		o.setReaders(members, count)
		n.waitingSenders.retry(p.group)
		return
	}

	s := o.patterns[p]
	switch {
	case s == nil && count > 0:
		s = newSubscription(p)
		s.outlet, o.patterns[p] = o, s
		s.weight.Store(count)
		s.readers.Store(o.readers[p])
		n.subjects.Add(&s.Entry)
	case count > 0:
		s.weight.Store(count)
	case s != nil:
		delete(o.patterns, p)
		n.subjects.Remove(&s.Entry)
		if p.group != "" {
			o.endMembers(s)
		}
	}
	if p.group != "" && count > 0 {
		n.waitingSenders.retry(p.group)
	}
}

// Announce tells other nodes that this one has started, and waits until those with subscribers have sent their
// interest, or ctx is done. Otherwise they would miss this node's events until their next connection attempt.
func (n *Native) Announce(ctx context.Context, nodes []string) {
	var all sync.WaitGroup
	for _, node := range nodes {
		all.Go(func() {
			s, err := n.config.Open(ctx, node)
			if err != nil {
				return
			}
			defer s.Abort()
			defer context.AfterFunc(ctx, s.Abort)()
			if s.WriteFrame(frameHead(frameStarted, 0)) == nil && s.Flush() == nil {
				_, _ = s.ReadFrame() // the other node closes the stream when it is done
			}
		})
	}
	all.Wait()
}
