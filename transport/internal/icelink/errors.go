package icelink

import "errors"

// The Ice client wraps these errors into a delivery's failure, and the status chooses its advice by them.
var (
	// ErrLocatorFailed means that the locator has given no usable response about a subscriber.
	ErrLocatorFailed = errors.New("the locator has failed")
	// ErrInactive means that the locator knows a server, but has no endpoint for it.
	ErrInactive = errors.New("the locator returned none")
	// ErrOnlyLoopback means that a link's target was reached at another address than it offers for events.
	ErrOnlyLoopback = errors.New("the target publishes only loopback addresses for events")
)

// LoopbackRemedy is the advice for [ErrOnlyLoopback].
const LoopbackRemedy = "change the Endpoints or PublishedEndpoints of its Publish adapter"
