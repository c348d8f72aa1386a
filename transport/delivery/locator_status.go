package delivery

import (
	"errors"
	"fmt"

	"floe/cluster/finding"
	"floe/transport/internal/icelink"
)

// locatorProblems describes the subscribers whose events wait for the Ice locator. No rule ends that wait, so a person must.
func (h *Hub) locatorProblems() (problems finding.List) {
	if h.failing.Load() == 0 {
		return nil
	}

	for _, r := range h.receivers() {
		cause := r.locatorFailure()
		if cause == nil {
			continue
		}
		text := fmt.Sprintf("the events of subscriber %q of topic %q wait: %v; "+
			"start a registry, or remove the subscriber with floe unsubscribe", r.label(), r.name, cause)
		problems = append(problems, finding.Finding{Code: finding.DeliveryStuck, Topic: r.name, Text: text})
	}
	return problems.Shorten("subscribers wait for the locator")
}

// locatorFailure returns the locator's last error, if events wait because of it and the failures span heldUpAfter. One
// failure is not enough: the next query may be at a healthy registry that is still starting the subscriber's server.
func (r *Receiver) locatorFailure() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	last := r.failures.last
	if !r.failures.failing() || !errors.Is(last.failure.Err, icelink.ErrLocatorFailed) {
		return nil
	}
	if last.failed.Sub(r.failures.down) < heldUpAfter || r.queue.Counts().Queued == 0 {
		return nil
	}
	return last.failure.Err
}
