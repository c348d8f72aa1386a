// Package roomsurvey finds out whether another node can store durable events, before a node with a bad disk sends a
// publisher away. If none can, the publisher keeps its connection and is refused at once.
//
// The survey reads the nodes' status reports. A hand-over's request for room would need a quorum, which two full disks
// out of three take away.
package roomsurvey

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"floe/cluster/finding"
	"floe/cmd/node/internal/server/peercall"
	"floe/transport/http/api"
)

const (
	// surveyTime limits a survey, for which publishers wait. Its result then holds for surveyValid.
	surveyTime  = 750 * time.Millisecond
	surveyValid = 2 * time.Second
)

// Reports is the call for a node's status report.
type Reports = peercall.Method[peercall.None, api.NodeReport]

// Survey asks the other voters for their room. It is safe for concurrent use.
type Survey struct {
	peers   peercall.Peers
	reports Reports

	mu    sync.Mutex // held during a survey
	ended time.Time
	found bool
}

// New returns a survey that calls no node before it is used.
func New(peers peercall.Peers, reports Reports) *Survey {
	return &Survey{peers: peers, reports: reports}
}

// Elsewhere reports whether another voter can take publishers and their events. Ice proxies list no other non-voter.
func (s *Survey) Elsewhere(ctx context.Context) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.ended) < surveyValid {
		return s.found
	}
	var voters []string
	for _, server := range s.peers.View().Servers {
		if server.Voter && server.ID != s.peers.ID() && s.peers.Alive(server.ID) {
			voters = append(voters, server.ID)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, surveyTime)
	defer cancel()
	s.found = false
	noRequest := func(string) peercall.None { return peercall.None{} }
	s.reports.Each(ctx, s.peers, voters, noRequest, func(_ string, report api.NodeReport) {
		if !report.Draining && hasRoom(report.Queues) && !slices.ContainsFunc(report.Problems, isSpoolFailure) {
			s.found = true
			cancel()
		}
	})
	s.ended = time.Now()
	return s.found
}

// hasRoom reports whether an eighth of a spool is free. With less, its node would soon send the publisher back.
func hasRoom(q *api.Queues) bool { return q != nil && q.SpoolBytes < q.SpoolLimit/8*7 }

// isSpoolFailure goes by the text, because the problem's code also stands for any refused publish.
func isSpoolFailure(problem string) bool { return strings.HasPrefix(problem, finding.SpoolFailing) }
