package client_test

import (
	"bytes"
	"io"
	"net/http"
	"strconv"
	"testing"
	"time"

	"floe/scripts/floetest/memnet"
	"floe/transport/http/api"
	"floe/transport/http/backup"
	"floe/transport/http/client"
)

// aBackup is one of some size, with its header.
func aBackup(t *testing.T) (backup.Header, []byte) {
	t.Helper()
	var b bytes.Buffer
	h := backup.Header{Node: "n1", Index: 7}
	if err := backup.Write(&b, h, func(w io.Writer) error { _, err := w.Write(make([]byte, 1<<20)); return err }); err != nil {
		t.Fatal(err)
	}
	return h, b.Bytes()
}

// chunked is the size that a node does not name.
const chunked = -1

// sends answers with a length, the beginning of a body, and then maybe the end of the connection.
func sends(length int, body []byte, cut bool) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		if length != chunked {
			w.Header().Set("Content-Length", strconv.Itoa(length))
		}
		w.Write(body)
		w.(http.Flusher).Flush()
		if cut {
			panic(http.ErrAbortHandler)
		}
	}
}

// Who looks on is told the size that the node names, and sees all that comes.
func TestBackupIsWatched(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		want, whole := aBackup(t)
		for _, size := range []int{len(whole), chunked} {
			var told int64
			var seen, to bytes.Buffer
			c := clientFor(t, client.Config{Addresses: []string{refused(t), serve(t, sends(size, whole, false))}, Receiving: func(body io.Reader, size int64) io.Reader {
				told = size
				return io.TeeReader(body, &seen)
			}})
			h, n, err := c.Backup(t.Context(), &to)
			c.Close()
			if err != nil || h != want || n != int64(len(whole)) || !bytes.Equal(to.Bytes(), whole) || !bytes.Equal(seen.Bytes(), whole) || told != int64(size) {
				t.Errorf("size %d: told %d, %d of %d bytes, %d seen, %+v, %v", size, told, n, len(whole), seen.Len(), h, err)
			}
		}
	})
}

// A backup that ends before its end is none, wherever that is and whether or not its size was named.
func TestBackupThatIsCut(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, whole := aBackup(t)
		for _, size := range []int{len(whole), chunked} {
			for _, came := range []int{0, 5, 100, len(whole) / 2, len(whole) - 1} {
				_, _, err := newClient(t, 5*time.Second, serve(t, sends(size, whole[:came], true))).Backup(t.Context(), io.Discard)
				wantKind(t, err, api.Unreachable, "is incomplete")
			}
		}
	})
}
