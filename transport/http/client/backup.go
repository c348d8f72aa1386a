package client

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"

	"floe/transport/http/api"
	"floe/transport/http/backup"
)

// Backup writes a backup of the cluster to to, and returns its header and its length in bytes. After an error, discard
// what was written. An error of kind [api.Unreachable], or one from package backup, means that the download is
// incomplete.
func (c *Client) Backup(ctx context.Context, to io.Writer) (backup.Header, int64, error) {
	ctx, cancel := context.WithTimeout(ctx, c.config.Timeout)
	defer cancel()
	r := request{method: http.MethodGet, path: "/v1/backup"}
	r.avoid = c.avoided(r)
	var response *http.Response
	var from string
	err := c.sendToLiveNode(ctx, r, func(address string, r request) (err error) {
		from = address
		response, err = c.start(ctx, address, r)
		return err
	})
	if err != nil {
		return backup.Header{}, 0, err
	}
	defer response.Body.Close()
	c.report(response.Header)
	return backup.Copy(to, c.receiving(response, downloadReader{response.Body, from, r}))
}

// receiving wraps a download with Config.Receiving, if that is set.
func (c *Client) receiving(response *http.Response, body io.Reader) io.Reader {
	if c.config.Receiving == nil {
		return body
	}
	return c.config.Receiving(body, response.ContentLength)
}

// downloadReader converts the network errors of a download to API errors.
type downloadReader struct {
	from    io.Reader
	address string
	r       request
}

func (a downloadReader) Read(b []byte) (int, error) {
	n, err := a.from.Read(b)
	switch {
	case err == nil, errors.Is(err, io.EOF):
	case errors.Is(err, context.Canceled):
		err = transportError(a.address, a.r, err)
	default:
		err = errorf(api.Unreachable, "the backup from %s is incomplete: %v", a.address, err)
	}
	return n, err
}

// upload is a request body that is streamed from its source rather than buffered.
type upload struct {
	open func() io.Reader
	size int64
}

// Restore loads a backup of size bytes into a cluster that no user has changed yet. open must return a reader at the
// start of the backup; it is called once for each node that is tried. Restore fails with [api.BadRequest] if the backup
// is invalid, and with [api.InUse] if the cluster is not empty or the restore needs one of the [RestoreOptions]. Nothing is
// changed then. A cluster without tokens and grants gets those of the backup.
func (c *Client) Restore(ctx context.Context, open func() io.Reader, size int64) (api.Restored, error) {
	return c.RestoreWith(ctx, open, size, RestoreOptions{})
}

// RestoreWithAccess is like Restore, but also adds the backup's tokens and grants to those of the cluster.
//
// Deprecated: Use [Client.RestoreWith] with [RestoreOptions.Access].
func (c *Client) RestoreWithAccess(ctx context.Context, open func() io.Reader, size int64) (api.Restored, error) {
	return c.RestoreWith(ctx, open, size, RestoreOptions{Access: true})
}

// RestoreReplacing is like Restore or RestoreWithAccess, but also replaces the state of a cluster that is not empty.
//
// Deprecated: Use [Client.RestoreWith] with [RestoreOptions.Replace].
func (c *Client) RestoreReplacing(ctx context.Context, open func() io.Reader, size int64, withAccess bool) (api.Restored, error) {
	return c.RestoreWith(ctx, open, size, RestoreOptions{Access: withAccess, Replace: true})
}

// RestoreOptions are the parameters of [Client.RestoreWith].
type RestoreOptions struct {
	// Access takes the backup's tokens and grants even if the cluster's are newer or unrelated. NoAccess never takes them.
	Access, NoAccess bool
	// Replace restores into a cluster that clients have changed.
	Replace bool
	// Standby leaves the applications and subscribers of the backup's cluster alone.
	Standby bool
	// Takeover permits taking over another cluster's RMR applications, Ice subscribers and links. It also makes
	// [Client.Plan] set [api.Plan.Takeover], which can take 18 s.
	Takeover bool
}

// RestoreWith is like Restore, with options.
func (c *Client) RestoreWith(ctx context.Context, open func() io.Reader, size int64, o RestoreOptions) (api.Restored, error) {
	q := url.Values{}
	for name, on := range map[string]bool{"with_access": o.Access, "replace": o.Replace, "standby": o.Standby, "takeover": o.Takeover} {
		if on {
			q.Set(name, "true")
		}
	}
	if o.NoAccess {
		q.Set("with_access", "false")
	}
	return change[api.Restored](ctx, c, http.MethodPost, "/v1/restore", q, upload{open, size})
}
