package derive

import (
	"slices"

	"floe/routing"
)

// controlAnswers are the responses to RIC_CONTROL_REQ.
var controlAnswers = []string{"RIC_CONTROL_ACK", "RIC_CONTROL_FAILURE"}

// WithSharedAnswers returns facts under which every xApp that sends control requests or receives their responses gets a
// copy of those responses. It also returns the routes that change as a result. This is a separate step because all
// replicas must switch rules at the same log entry. An [Export] does not record it.
func (f *Facts) WithSharedAnswers() (*Facts, routing.Changes, error) {
	next := *f.orEmpty()
	next.sharedAnswers = true
	if _, err := next.deriveRules(f.orEmpty()); err != nil {
		return nil, routing.Changes{}, err
	}
	changes := next.touched
	next.touched = routing.Changes{}
	return &next, changes, nil
}

// IsControlAnswer reports whether key routes control responses that have no subscription id.
func (c Config) IsControlAnswer(key routing.Key) bool {
	return slices.ContainsFunc(controlAnswers, func(message string) bool {
		mtype, _ := c.number(message) // both are well known
		return key == routing.Key{MType: mtype, SubID: routing.AnySubID}
	})
}

// shareAnswers routes each control response to all xApps that expect it, instead of only to the last xApp.
func (r *ruleBuilder) shareAnswers(instances []Instance) {
	for _, message := range controlAnswers {
		var receivers []string
		for _, in := range instances {
			if slices.Contains(in.Tx, "RIC_CONTROL_REQ") || slices.Contains(in.Rx, message) {
				receivers = append(receivers, in.Endpoint())
			}
		}
		if len(receivers) > 0 {
			r.add(message, routing.AnySubID, routeSpec{groups: each(sorted(receivers))})
		}
	}
}
