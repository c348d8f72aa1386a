package setaside

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"floe/fsm"
	"floe/transport/http/api"
	"floe/transport/internal/failed"
)

const (
	listMethod    = "failed.list"
	readMethod    = "failed.read"
	replayMethod  = "failed.replay"
	discardMethod = "failed.discard"
)

// maxCallTime limits a call, however long its client would wait.
const maxCallTime = time.Minute

// Peers exchanges calls with the other nodes.
type Peers interface {
	Call(ctx context.Context, node, method string, body []byte) ([]byte, error)
	Handle(method string, serve func(ctx context.Context, from string, body []byte) ([]byte, error))
}

// Cluster passes each request to the node that has the file.
type Cluster struct {
	Local Node
	Peers Peers
	// WireError gives an error its kind.
	WireError func(error) *api.Error
}

type request struct {
	Selection
	Timeout time.Duration
}

type reply struct {
	Files   []api.FailedFile
	Data    []byte
	Last    bool
	Removed api.FailedRemoved
	Error   *api.Error
}

// Serve lets the other nodes call this one.
func (c *Cluster) Serve() {
	for _, method := range []string{listMethod, readMethod, replayMethod, discardMethod} {
		c.Peers.Handle(method, func(ctx context.Context, _ string, body []byte) ([]byte, error) {
			var r request
			if err := json.Unmarshal(body, &r); err != nil {
				return nil, fmt.Errorf("decode the request of %s: %w", method, err)
			}
			return json.Marshal(c.serve(ctx, method, r))
		})
	}
}

func (c *Cluster) serve(ctx context.Context, method string, r request) (out reply) {
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	step := r.Timeout / 4 // the rest is for syncing the events and rewriting the file
	var err error
	switch method {
	case listMethod:
		out.Files, err = c.Local.list(ctx)
	case readMethod:
		var part api.FailedData
		part, err = c.Local.read(ctx, r.Selection)
		out.Data = part.Data
		out.Last = part.Last
	case replayMethod:
		out.Removed, err = c.Local.replay(ctx, r.Selection, step)
	case discardMethod:
		out.Removed, err = c.Local.discard(ctx, r.Selection, step)
	}
	if errors.Is(err, failed.ErrGone) {
		out.Error = &api.Error{Kind: api.Changed, Message: err.Error()}
	} else if err != nil {
		known := c.WireError(err)
		out.Error = &api.Error{Kind: known.Kind, Message: known.Message}
	}
	return out
}

// call returns an error only if the node has not replied.
func (c *Cluster) call(ctx context.Context, method string, s Selection) (out reply, err error) {
	r := request{Selection: s, Timeout: maxCallTime}
	if deadline, ok := ctx.Deadline(); ok {
		r.Timeout = min(r.Timeout, time.Until(deadline)*2/3)
	}
	if s.Node == c.Local.ID {
		return c.serve(ctx, method, r), nil
	}
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	body, err := json.Marshal(r)
	if err == nil {
		body, err = c.Peers.Call(ctx, s.Node, method, body)
	}
	if err == nil {
		err = json.Unmarshal(body, &out)
	}
	return out, err
}

// List returns the files of all members.
func (c *Cluster) List(ctx context.Context) api.FailedList {
	members := c.Local.View().Members
	replies, errs := make([]reply, len(members)), make([]error, len(members))
	var calls sync.WaitGroup
	for i, m := range members {
		calls.Go(func() { replies[i], errs[i] = c.call(ctx, listMethod, Selection{Node: m.ID}) })
	}
	calls.Wait()
	list := api.FailedList{Files: []api.FailedFile{}, Missing: []api.MissingNode{}}
	for i, m := range members {
		list.Files = append(list.Files, replies[i].Files...)
		if errs[i] != nil || replies[i].Error != nil {
			list.Missing = append(list.Missing, api.MissingNode{Node: m.ID, Reason: "it does not respond"})
		}
	}
	return list
}

// callOwner calls the node of a selection. silence is the kind of error if that does not reply.
func (c *Cluster) callOwner(ctx context.Context, method string, s Selection, silence api.Kind) (reply, error) {
	if !slices.ContainsFunc(c.Local.View().Members, func(m fsm.Member) bool { return m.ID == s.Node }) {
		return reply{}, &api.Error{Kind: api.NoSuchNode, Message: fmt.Sprintf("node %q is not a member", s.Node)}
	}
	out, err := c.call(ctx, method, s)
	if err != nil {
		return reply{}, &api.Error{Kind: silence, Message: fmt.Sprintf("no reply from node %s: it does not respond", s.Node)}
	}
	if out.Error == nil {
		return out, nil
	}
	if out.Removed.Events > 0 {
		out.Error.Line = out.Removed.Events + 1
	}
	return out, out.Error
}

// Read returns the first bytes of a selection.
func (c *Cluster) Read(ctx context.Context, s Selection) (api.FailedData, error) {
	out, err := c.callOwner(ctx, readMethod, s, api.Timeout)
	return api.FailedData{Data: out.Data, Last: out.Last}, err
}

// Replay returns the first events of a file to their receiver's backlog, up to s.To, and removes them from the file.
func (c *Cluster) Replay(ctx context.Context, s Selection) (api.FailedRemoved, error) {
	out, err := c.callOwner(ctx, replayMethod, s, api.UnknownOutcome)
	return out.Removed, err
}

// Discard removes the first events of a file, up to s.To.
func (c *Cluster) Discard(ctx context.Context, s Selection) (api.FailedRemoved, error) {
	out, err := c.callOwner(ctx, discardMethod, s, api.UnknownOutcome)
	return out.Removed, err
}
