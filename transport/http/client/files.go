package client

import (
	"context"
	"io"
	"net/http"

	"floe/transport/http/api"
)

// Export returns the part of the configuration that the caller may read, as files for [Client.ApplyFiles].
func (c *Client) Export(ctx context.Context) (api.Export, error) {
	return get[api.Export](ctx, c, "/v1/export", nil)
}

// ApplyFiles validates files together, and then applies them.
func (c *Client) ApplyFiles(ctx context.Context, a api.ApplyFiles) (api.Applied, error) {
	return change[api.Applied](ctx, c, http.MethodPost, "/v1/apply/files", nil, a)
}

// ChangeLinks is like [Client.CreateEach] for links between local topics; see [api.LinkChanges].
func (c *Client) ChangeLinks(ctx context.Context, changes []api.Change) []error {
	size := 0
	for i, l := range changes {
		err := checkText(l.From, l.To)
		if size += len(l.From) + len(l.To) + 16; i > 0 && (size > maxBatchBytes || err != nil) {
			changes = changes[:i]
			break
		}
		if err != nil {
			return []error{err}
		}
	}
	return c.changeEach(ctx, "/v1/links/batch", api.LinkChanges{Changes: changes}, len(changes))
}

const (
	undoHeader = "Floe-Undo"
	// undoAttempts limits how often an undo file is saved again because the state has changed.
	undoAttempts = 5
)

// undoFile is the response of a node that makes a change only after the client has saved this file.
type undoFile struct {
	content []byte
	receipt string
}

func (*undoFile) Error() string { return "the change needs a saved undo file" }

func (c *Client) readUndo(address string, response *http.Response) error {
	content, err := io.ReadAll(io.LimitReader(response.Body, int64(c.answerLimit)))
	if err != nil {
		return transportError(address, request{}, err) // nothing was changed
	}
	return &undoFile{content, response.Header.Get(undoHeader)}
}

// sendChange sends a change or an upload, and again if the node first wants an undo file saved.
func (c *Client) sendChange(ctx context.Context, address string, r request, out any) error {
	if !r.change || c.config.SaveUndo == nil {
		return c.send(ctx, address, r, out)
	}
	r.undo = "ask"
	for range undoAttempts {
		err := c.send(ctx, address, r, out)
		undo, needed := err.(*undoFile)
		if !needed {
			return err
		}
		if err := c.config.SaveUndo(undo.content); err != nil {
			return err
		}
		r.undo = undo.receipt
	}
	return errorf(api.Changed, "what this would remove kept changing; nothing was changed, try again")
}
