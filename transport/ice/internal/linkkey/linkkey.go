// Package linkkey defines what floe clusters add to IceStorm's forward request and to its reply.
package linkkey

import "floe/transport/ice/proto"

// The context entries of a request.
const (
	// Origin identifies one link of one sending process.
	Origin = "floe.origin"
	// Sequence numbers the requests of an origin.
	Sequence = "floe.seq"
	// Cluster is the id of the cluster that the request is meant for.
	Cluster = "floe.cluster"
	// After is the number of the unanswered request before this one. The receiver refuses the request unless it has
	// accepted that predecessor.
	After = "floe.after"
)

// StatusNotNow refuses a request that the sender should repeat.
const StatusNotNow = proto.StatusUnknownUserException

// Gap is the text of StatusNotNow if the receiver lacks the request that After names. Senders compare it.
const Gap = "an earlier message of the link was not accepted"

// AppendOffer appends the result by which a receiver states its message size limit, and that it checks [After].
func AppendOffer(dst []byte, limit int) []byte {
	return proto.AppendInt32(dst, int32(min(limit, 1<<31-1)))
}

// ParseOffer returns the limit in a reply's result, or 0 if there is no offer.
func ParseOffer(encaps []byte) int {
	d, err := proto.OpenEncapsulation(encaps)
	if err != nil || d.Left() < 4 {
		return 0
	}
	return max(0, int(d.Int32()))
}
