// Package linkkey names the context entries of a forward request between floe clusters.
package linkkey

const (
	// Origin identifies one link of one sending process.
	Origin = "floe.origin"
	// Sequence numbers the requests of an origin.
	Sequence = "floe.seq"
	// Cluster is the id of the cluster that the request is meant for. v0.4.0 neither sends nor checks it.
	Cluster = "floe.cluster"
)
