package fsm

import "maps"

// maxRequests is the number of results that a requestLog keeps. It is a variable only so that the simulations of
// package cluster can shrink it.
var maxRequests = 8192

// maxPackedBytes limits the packed results of batches in a requestLog, to those of about two million ops. Replicas must
// agree on it.
const maxPackedBytes = 4 << 20

// requestLog keeps the results of the latest requests, so that a repeated request takes effect only once. It evicts by
// count and size rather than by time, so that all nodes evict the same requests.
type requestLog struct {
	results map[RequestID]keptResult
	order   []RequestID // oldest first
	packed  int         // total size of the packed parts
	floor   uint64      // highest Raft index of any evicted request
	evicted int         // since results was made
}

// keptResult is a remembered result. From [Version6] on, its parts are in packed; see packParts.
type keptResult struct {
	Result
	packed []byte
}

// keep returns the form in which a result is remembered at a cluster version.
func keep(r Result, version uint32) keptResult {
	kept := keptResult{Result: r}
	if version >= Version6 {
		kept.Parts, kept.packed = nil, packParts(r.Parts)
	}
	return kept
}

// savedRequest is a request id and its result, as stored in a snapshot.
type savedRequest struct {
	Request []byte `codec:"q"`
	Result  Result `codec:"r"`
	Packed  []byte `codec:"p,omitempty"`
}

func newRequestLog() *requestLog {
	return &requestLog{results: make(map[RequestID]keptResult)}
}

// lookup returns the original result of a repeated command, or the refusal of one that is too old or whose predecessor
// has not succeeded. Those refusals are not remembered, so a retry can still succeed. If known is false, the command
// must be applied.
func (l *requestLog) lookup(c Command, version uint32, index uint64) (result Result, known bool) {
	if c.Request == (RequestID{}) {
		return Result{}, false
	}
	if r, found := l.results[c.Request]; found {
		if len(r.packed) > 0 {
			r.Parts = unpackParts(r.packed)
		}
		return r.Result, true
	}
	if c.Base < l.floor { // another copy may have been applied and evicted
		switch {
		case version >= Version6: // the first copy can be the last to arrive
			return Result{Index: index, Refused: &Refusal{Kind: ErrForgotten}}, true
		case c.Repeat:
			return Result{Refused: &Refusal{Kind: ErrForgotten}}, true
		}
	}
	if before, found := l.results[c.After]; c.After != (RequestID{}) && (!found || before.Refused != nil) {
		return Result{Refused: refusef(ErrChanged, "the preceding change has not succeeded")}, true
	}
	return Result{}, false
}

func (l *requestLog) remember(id RequestID, r keptResult) {
	if id == (RequestID{}) {
		return
	}
	l.results[id], l.order, l.packed = r, append(l.order, id), l.packed+len(r.packed)
	for len(l.order) > maxRequests || l.packed > maxPackedBytes && len(l.order) > 1 {
		old := l.results[l.order[0]]
		delete(l.results, l.order[0])
		l.order, l.packed, l.floor = l.order[1:], l.packed-len(old.packed), max(l.floor, old.Index)
		l.evicted++
	}
	if l.evicted >= maxRequests {
		l.rebuild()
	}
}

// rebuild copies the results to a new map. Deleted entries leave marks in a Go map, for which it eventually grows.
func (l *requestLog) rebuild() {
	results := make(map[RequestID]keptResult, len(l.results))
	maps.Copy(results, l.results)
	l.results = results
	l.evicted = 0
}

// list returns the remembered requests, oldest first.
func (l *requestLog) list() []savedRequest {
	out := make([]savedRequest, 0, len(l.order))
	for _, id := range l.order {
		r := l.results[id]
		out = append(out, savedRequest{Request: id[:], Result: r.Result, Packed: r.packed})
	}
	return out
}
