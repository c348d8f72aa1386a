package client

import (
	"context"
	"slices"
	"time"
)

// opening is an attempt to open a stream on one node.
type opening struct {
	address string
	cancel  context.CancelFunc
	// lines and err are the result. They may be read once the opening has been received from its channel.
	lines *lineStream
	err   error
}

// openFirst opens an event stream or a trace on the first node that confirms it within the client's timeout.
//
// Like failover, it tries the next address when a node fails or has had its share of the time. But it keeps waiting for
// the earlier nodes, because a slow one may be healthy: a node confirms a stream only after it has waited for its silent
// peers. A health check cannot tell the two apart, since a node that is still loading its data passes it.
func (c *Client) openFirst(ctx context.Context, from rotation, what string, r request) (*lineStream, error) {
	deadline := time.Now().Add(c.config.Timeout)
	left := len(c.config.Addresses)
	finished := make(chan *opening, left)
	var pending []*opening // in the order of their start
	defer func() { abandon(pending, finished) }()
	var failed []error
	for left > 0 || len(pending) > 0 {
		var shareOver <-chan time.Time
		if left > 0 {
			within := max(time.Until(deadline), time.Millisecond)
			pending = append(pending, c.beginOpening(ctx, c.currentAddress(&from), what, r, within, finished))
			shareOver = time.After(within / time.Duration(left))
			from.next++
			left--
		}
		select {
		case <-shareOver:
		case o := <-finished:
			i := slices.Index(pending, o)
			pending = slices.Delete(pending, i, i+1)
			if o.err == nil {
				if overtookOthers := i > 0; overtookOthers {
					c.skip(pending[i-1].address)
				}
				return o.lines, nil
			}
			failed = append(failed, o.err)
			if !canFailOver(o.err) || ctx.Err() != nil {
				return nil, combineErrors(failed)
			}
		}
	}
	return nil, combineErrors(failed)
}

// beginOpening starts an opening, which is sent to finished when it has a result.
func (c *Client) beginOpening(ctx context.Context, address, what string, r request, within time.Duration,
	finished chan<- *opening) *opening {
	ctx, cancel := context.WithCancel(ctx)
	o := &opening{address: address, cancel: cancel}
	go func() {
		defer func() { finished <- o }()
		o.lines, o.err = c.openLines(ctx, address, what, r, within)
		if o.err != nil {
			cancel()
			return
		}
		o.lines.cancel = cancel // which also ends the context that openLines derived
		if o.err = o.lines.confirm(); o.err != nil {
			o.lines.close()
		}
	}()
	return o
}

// abandon ends the pending openings, and closes the streams of those that succeeded meanwhile.
func abandon(pending []*opening, finished <-chan *opening) {
	for _, o := range pending {
		o.cancel()
	}
	for range pending {
		if o := <-finished; o.err == nil {
			o.lines.close()
		}
	}
}
