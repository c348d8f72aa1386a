// Package http serves floe's JSON API, which the command line uses, as well as health checks, metrics and the web page.
//
// Start with the endpoint table in endpoints.go. Each row names a handler in one of the per-resource types (topicService,
// routeService and so on), and router.go turns the rows into an http.Handler.
//
// The API is under /v1/ and exchanges the types of package api. Reads are linearizable: they reflect every change that
// was acknowledged before they began. With ?stale=1, a node serves the read from its local replica, with or without
// quorum. The response headers Floe-Node, Floe-Index and Floe-Age then give the node's id, its applied index and the
// seconds since it last heard from the leader (-1 if never). The response to a change also carries Floe-Index. A stale
// read that sends this header waits until the replica has applied that index, and so sees the change.
//
// A response other than 2xx has the body {"error":{"kind":...,"message":...}}. Package api defines the kinds.
//
// The request header Floe-Timeout gives the client's timeout in milliseconds. The server gives up slightly earlier, so
// that its response still reaches the client.
package http
