package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	"floe/transport/http/api"
	"floe/transport/http/backup"
)

// Backup writes all that the cluster holds as one file, and returns what its
// header says and its length in bytes. After an error what was written is of
// no use. Errors of kind unreachable and those of package backup say that it
// did not come whole.
func (c *Client) Backup(ctx context.Context, to io.Writer) (backup.Header, int64, error) {
	ctx, cancel := context.WithTimeout(ctx, c.config.Timeout)
	defer cancel()
	r := request{method: http.MethodGet, path: "/v1/backup"}
	var response *http.Response
	var from string
	err := c.failover(ctx, func(address string, left int) error {
		// The download may take all the time there is, so find a live node first.
		err := c.try(ctx, address, request{method: http.MethodGet, path: "/healthz"}, left, nil)
		if from = address; err == nil {
			response, err = c.start(ctx, address, r)
		}
		return err
	})
	if err != nil {
		return backup.Header{}, 0, err
	}
	defer response.Body.Close()
	return backup.Copy(to, c.receiving(response, arriving{response.Body, from, r}))
}

// receiving lets somebody look on at what comes.
func (c *Client) receiving(response *http.Response, body io.Reader) io.Reader {
	if c.config.Receiving == nil {
		return body
	}
	return c.config.Receiving(body, response.ContentLength)
}

// arriving gives errors of the network their kind.
type arriving struct {
	from    io.Reader
	address string
	r       request
}

// Read reads on.
func (a arriving) Read(b []byte) (int, error) {
	n, err := a.from.Read(b)
	switch {
	case err == nil, errors.Is(err, io.EOF):
	case errors.Is(err, context.Canceled):
		err = broken(a.address, a.r, err)
	default:
		err = &api.Error{Kind: api.Unreachable, Message: fmt.Sprintf("the backup from %s is incomplete: %v", a.address, err)}
	}
	return n, err
}

// upload is a request's body that is read from where it is.
type upload struct {
	open func() io.Reader
	size int64
}

// Restore makes a backup of that size in bytes the content of a cluster in
// which no user changed anything. open returns it from its start; it is called
// once for each node that is tried. Error kinds: bad_request for what is no
// good backup, in_use where the cluster is not empty; both change nothing.
func (c *Client) Restore(ctx context.Context, open func() io.Reader, size int64) (api.Restored, error) {
	return change[api.Restored](ctx, c, http.MethodPost, "/v1/restore", nil, upload{open, size})
}
