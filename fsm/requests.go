package fsm

// maxRequests is the number of results that a requestLog keeps. It is a variable only so that the simulations of
// package cluster can shrink it.
var maxRequests = 8192

// maxResultParts is the size of the largest batch whose result has parts. Remembering those of each large script would
// add up to gigabytes, in memory and in snapshots.
const maxResultParts = 16

// requestLog keeps the results of the latest requests, so that a repeated request takes effect only once. It evicts by
// count rather than by time, so that all nodes evict the same requests.
type requestLog struct {
	results map[RequestID]Result
	order   []RequestID // ring buffer of ids, in order of arrival
	next    int         // position in order of the next id to evict
	floor   uint64      // highest Raft index of any evicted request
}

// savedRequest is a request id and its result, as stored in a snapshot.
type savedRequest struct {
	Request []byte `codec:"q"`
	Result  Result `codec:"r"`
}

func newRequestLog() *requestLog {
	return &requestLog{results: make(map[RequestID]Result)}
}

// lookup returns the original result of a repeated command, or the refusal of one that is too old or whose predecessor
// has not succeeded. Those refusals are not remembered, so a retry can still succeed. If known is false, the command
// must be applied.
func (l *requestLog) lookup(c Command, version uint32, index uint64) (result Result, known bool) {
	if c.Request == (RequestID{}) {
		return Result{}, false
	}
	if r, found := l.results[c.Request]; found {
		return r, true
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

func (l *requestLog) remember(id RequestID, r Result) {
	if id == (RequestID{}) {
		return
	}
	l.results[id] = r
	if len(l.order) < maxRequests {
		l.order = append(l.order, id)
		return
	}
	old := l.order[l.next]
	l.floor = max(l.floor, l.results[old].Index)
	delete(l.results, old)
	l.order[l.next] = id
	l.next = (l.next + 1) % len(l.order)
}

// list returns the remembered requests, oldest first.
func (l *requestLog) list() []savedRequest {
	out := make([]savedRequest, 0, len(l.order))
	for i := range l.order {
		id := l.order[(l.next+i)%len(l.order)]
		out = append(out, savedRequest{Request: id[:], Result: l.results[id]})
	}
	return out
}
