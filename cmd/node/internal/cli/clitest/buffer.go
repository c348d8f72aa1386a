package clitest

import (
	"bytes"
	"regexp"
	"sync"
	"time"

	"floe/scripts/floetest"
)

// Buffer is a buffer that is safe for concurrent use.
type Buffer struct {
	mu      sync.Mutex
	b       bytes.Buffer
	changed chan struct{}
}

// Write implements io.Writer.
func (s *Buffer) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.changed != nil {
		close(s.changed)
		s.changed = nil
	}
	return s.b.Write(b)
}

// String returns all that has been written.
func (s *Buffer) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.String()
}

// Await returns the first submatch once the pattern matches.
func (s *Buffer) Await(pattern string, ended <-chan int) (string, bool) {
	re, limit := regexp.MustCompile(pattern), time.After(floetest.Patience)
	for {
		s.mu.Lock()
		m := re.FindStringSubmatch(s.b.String())
		if s.changed == nil {
			s.changed = make(chan struct{})
		}
		changed := s.changed
		s.mu.Unlock()
		if m != nil {
			return m[1], true
		}
		select {
		case <-changed:
		case <-ended:
			return "", false
		case <-limit:
			return "", false
		}
	}
}
