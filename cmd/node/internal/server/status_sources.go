package server

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"floe/cluster/finding"
)

// sourceTime is how long a source may take. It is below askTime, so that the report still reaches the requesting node.
const sourceTime = askTime * 3 / 4

// statusSources reads the sources of problems and warnings side by side. One that hangs, as on a dead disk, neither blocks
// the status and the metrics nor hides what the others find.
type statusSources []*statusSource

// add adds a source whose texts all have the same code. The subject names the source if it hangs.
func (all *statusSources) add(subject string, code finding.Code, texts func() []string) {
	all.addMixed(subject, func() finding.List { return finding.Of(code, texts()...) })
}

// addMixed adds a source that returns its own codes.
func (all *statusSources) addMixed(subject string, find func() finding.List) {
	*all = append(*all, &statusSource{subject: subject, find: find})
}

// read returns the findings of all sources within sourceTime. It is safe for concurrent use.
func (all *statusSources) read() (found finding.List) {
	var calls []*sourceCall
	for _, s := range *all {
		calls = append(calls, s.start())
	}
	for i, s := range *all {
		found = append(found, s.await(calls[i])...)
	}
	return found
}

// statusSource has at most one call of find in flight, which all readers share.
type statusSource struct {
	subject string
	find    func() finding.List

	mu     sync.Mutex
	call   *sourceCall // nil if none is in flight
	latest finding.List
}

type sourceCall struct {
	deadline time.Time
	done     chan struct{}
}

// start returns the call in flight, or starts one. A stopping node does not wait for it, because a disk operation
// cannot be canceled.
func (s *statusSource) start() *sourceCall {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.call == nil {
		s.call = &sourceCall{deadline: time.Now().Add(sourceTime), done: make(chan struct{})}
		go s.run()
	}
	return s.call
}

func (s *statusSource) run() {
	found := s.find()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.latest = found
	close(s.call.done)
	s.call = nil
}

// await returns the result of a call. After the deadline, it returns the previous result and a problem instead.
func (s *statusSource) await(call *sourceCall) finding.List {
	select {
	case <-call.done:
	case <-time.After(time.Until(call.deadline)):
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.call != call {
		return s.latest
	}
	text := fmt.Sprintf("the check of %s hangs, so that part of the status may be outdated; check this node's disks and mounts", s.subject)
	return slices.Concat(s.latest, finding.Of(finding.StatusHangs, text))
}
