package handover

import (
	"context"
	"sync"
	"time"

	"floe/cmd/node/internal/server/peercall"
)

const (
	// surveyTime limits a survey, for which publishers wait. Its result then holds for surveyValid.
	surveyTime  = 750 * time.Millisecond
	surveyValid = 2 * time.Second
)

// RoomSurvey finds out whether other nodes can store events. It is safe for concurrent use.
type RoomSurvey struct {
	peers peercall.Peers

	mu    sync.Mutex // held during a survey
	ended time.Time
	found bool
}

// NewRoomSurvey returns a survey that calls no node before it is used.
func NewRoomSurvey(peers peercall.Peers) *RoomSurvey { return &RoomSurvey{peers: peers} }

// Elsewhere reports whether another voter has room in its spool. Ice proxies list no other non-voter.
func (s *RoomSurvey) Elsewhere(ctx context.Context) bool {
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
	roomMethod.Each(ctx, s.peers, voters, func(string) int { return 1 }, func(_ string, reply roomReply) {
		if reply.Refusal == "" && !reply.NoSpool {
			s.found = true
			cancel()
		}
	})
	s.ended = time.Now()
	return s.found
}
