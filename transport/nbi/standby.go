package nbi

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"floe/cluster/wake"
)

// strayCallReport is how long a call in standby counts as a problem.
const strayCallReport = 10 * time.Minute

// strayCall is a change that floe accepted in standby, so that it reached no application.
type strayCall struct {
	what     string
	at       time.Time
	switched uint64 // identifies the period of standby
}

// closeConnsInStandby closes idle connections at the switch to standby, and from then on each one after its response.
// A manager would otherwise keep its connection to floe when the address is given back to rtmgr.
func (s *Server) closeConnsInStandby(ctx context.Context) {
	for ctx.Err() == nil {
		changed := s.config.Cluster.Changed()
		s.server.SetKeepAlivesEnabled(!s.config.Cluster.View().Distribution.Standby)
		wake.On(ctx, changed)
	}
}

// reportedInStandby records a call that succeeds in standby. It is not refused, because the managers do not retry, and
// floe may be about to take over.
func (s *Server) reportedInStandby(c call) call {
	return func(w http.ResponseWriter, r *http.Request) error {
		err := c(w, r)
		if d := s.config.Cluster.View().Distribution; err == nil && d.Standby {
			what := r.Method + " " + r.URL.Path + " from " + r.RemoteAddr
			s.lastStray.Store(&strayCall{what, time.Now(), d.Switched})
			s.conns.Warn("a call in standby reaches no application", "from", r.RemoteAddr, "method", r.Method, "path", r.URL.Path)
		}
		return err
	}
}

// Problems reports a recent call that this node accepted in standby.
func (s *Server) Problems() []string {
	last := s.lastStray.Load()
	if last == nil || last.switched != s.config.Cluster.View().Distribution.Switched || time.Since(last.at) >= strayCallReport {
		return nil
	}
	return []string{fmt.Sprintf("calls arrive in standby and reach no application, last %s at %s; "+
		"direct the caller to rtmgr and restart rtmgr, or stop rtmgr and run floe routes standby off",
		last.what, last.at.UTC().Format(time.RFC3339))}
}
