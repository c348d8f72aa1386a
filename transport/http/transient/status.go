package transient

import (
	"fmt"
	"time"

	"floe/cluster/finding"
)

// A script may set a transient service up after each start, while nobody reads its errors. If that is refused, the service
// runs open and without its links, so the node reports the refusal too. A plan counts, because a command stops at its plan.

// problemShown is how long a refusal is a problem. It is then a warning until the restart, because a user who has merely
// tried a command could clear it only by a restart, which ends all subscriptions.
const problemShown = 10 * time.Minute

// refused is something that the service has refused.
type refused struct {
	what string
	at   time.Time
}

func (s *Service) note(what string) {
	r := &refused{what: what, at: time.Now()}
	earlier := s.last.Swap(r)
	if earlier == nil || r.at.Sub(earlier.at) >= problemShown {
		s.Log.Error(s.describe(r))
	}
}

// Findings reports the latest refusal.
func (s *Service) Findings() finding.List {
	if s == nil {
		return nil
	}

	r := s.last.Load()
	switch {
	case r == nil:
		return nil
	case time.Since(r.at) < problemShown:
		return finding.Of(finding.Transient, s.describe(r))
	}
	return finding.Of(finding.Advice, s.describe(r))
}

func (s *Service) describe(r *refused) string {
	return fmt.Sprintf("the transient service %s refused %s at %s. If a script sets it up, it may admit everyone and lack its links; "+
		"replace %s with %s=DIR", s.Name, r.what, r.at.UTC().Format(time.RFC3339), s.Property, s.PathProperty)
}
