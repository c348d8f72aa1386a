// Package transient holds what a transient IceStorm service refuses. Such a service starts empty each time. It may forget
// its graph, as IceStorm's does, but a forgotten access rule would let everyone in, and a forgotten durable topic would
// lose confirmed events. So it accepts neither.
package transient

import (
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"

	"floe/fsm"
	"floe/topics"
)

// ErrTransient is the kind of this package's refusals.
const ErrTransient topics.Kind = "the service is transient"

// Service is a transient service. A nil *Service stands for a node that keeps its state, and refuses nothing.
type Service struct {
	Name string
	// Property is the Ice property that makes it transient, and PathProperty the one that would give it a directory.
	Property, PathProperty string
	Log                    hclog.Logger

	last atomic.Pointer[refused]
}

// Check returns a *[fsm.Refusal] if op, or a part of it, sets something that must outlast a restart. An op does not show the
// content of a restore; see [Service.CheckRestored].
func (s *Service) Check(op fsm.Op) error {
	if s == nil {
		return nil
	}
	if what := mustLast(op); what != "" {
		return s.refusal(what)
	}
	return nil
}

// mustLast names what op sets that must outlast a restart, or returns "".
func mustLast(op fsm.Op) string {
	switch o := op.(type) {
	case fsm.Batch:
		for _, part := range o.Ops {
			if what := mustLast(part); what != "" {
				return what
			}
		}
	case fsm.SetPolicy:
		if o.Policy.Durable {
			return "durable policies and their events"
		}
	case fsm.SetToken:
		if !o.Token.Joins() { // a forgotten join token admits no node
			return "tokens"
		}
	case fsm.SetGrant:
		return "grants"
	case fsm.SetAccessDefault:
		if o.Deny {
			return "the access default deny"
		}
	case fsm.ChangeAccess:
		if len(o.Set) > 0 {
			return "grants"
		}
		return mustLast(fsm.SetAccessDefault{Deny: o.Default == "deny"})
	case fsm.RevokeCertificate:
		return "revocations"
	}
	return ""
}

// CheckRestored is like [Service.Check] for the state that a restore would leave.
func (s *Service) CheckRestored(after *fsm.View) error {
	switch {
	case s == nil:
		return nil
	case slices.ContainsFunc(after.Policies, func(p fsm.Policy) bool { return p.Durable }):
		return s.refusal("the backup's durable policies and their events")
	case after.RestrictsAccess():
		return s.refusal("the backup's tokens and access rules")
	}
	return nil
}

func (s *Service) refusal(what string) error {
	s.note(what)
	detail := fmt.Sprintf("a restart would forget %s, so nothing was changed. Replace %s with %s=DIR, and restart floe and "+
		"then its Ice programs", what, s.Property, s.PathProperty)
	return &fsm.Refusal{Kind: ErrTransient, Name: s.Name, Detail: detail}
}
