package derive

import (
	"slices"

	"floe/routing"
)

// controlAnswers are the answers to RIC_CONTROL_REQ.
var controlAnswers = []string{"RIC_CONTROL_ACK", "RIC_CONTROL_FAILURE"}

// WithSharedAnswers returns facts under which every xApp that sends control
// requests or takes their answers gets a copy of those answers, and the routes
// that change by it. It is a separate step because all replicas must switch
// rules at the same log entry. An [Export] does not record it.
func (f *Facts) WithSharedAnswers() (*Facts, routing.Changes, error) {
	next := *f.or()
	next.sharedAnswers = true
	if _, err := next.deriveRules(f.or()); err != nil {
		return nil, routing.Changes{}, err
	}
	changes := next.touched
	next.touched = routing.Changes{}
	return &next, changes, nil
}

// IsControlAnswer reports whether key routes the answers to control requests
// that carry no subscription id.
func (c Config) IsControlAnswer(key routing.Key) bool {
	return slices.ContainsFunc(controlAnswers, func(message string) bool {
		mtype, _ := c.number(message) // both are well known
		return key == routing.Key{MType: mtype, SubID: routing.AnySubID}
	})
}

// shareAnswers overrides the last xApp's claim to each answer that some xApp expects.
func (r *ruling) shareAnswers(instances []Instance) {
	for _, message := range controlAnswers {
		var takers []string
		for _, in := range instances {
			if slices.Contains(in.Tx, "RIC_CONTROL_REQ") || slices.Contains(in.Rx, message) {
				takers = append(takers, in.Endpoint())
			}
		}
		if len(takers) > 0 {
			r.add(message, routing.AnySubID, where{groups: each(sorted(takers))})
		}
	}
}
