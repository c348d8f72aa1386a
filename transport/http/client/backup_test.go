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

// testBackup returns a backup of about 1 MiB, and its header.
func testBackup(t *testing.T) (backup.Header, []byte) {
	t.Helper()
	var b bytes.Buffer
	h := backup.Header{Node: "n1", Index: 7}
	if err := backup.Write(&b, h, func(w io.Writer) error { _, err := w.Write(make([]byte, 1<<20)); return err }); err != nil {
		t.Fatal(err)
	}
	return h, b.Bytes()
}

// chunked stands for a response without Content-Length.
const chunked = -1

// sendBody returns a handler that declares length and sends body. If cut is set, it then aborts the connection.
func sendBody(length int, body []byte, cut bool) http.HandlerFunc {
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

func TestBackupPassesDownloadToReceivingHook(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		want, file := testBackup(t)
		for _, size := range []int{len(file), chunked} {
			var reported int64
			var seen, to bytes.Buffer
			c := clientFor(t, client.Config{Addresses: []string{refused(t), serve(t, sendBody(size, file, false))}, Receiving: func(body io.Reader, size int64) io.Reader {
				reported = size
				return io.TeeReader(body, &seen)
			}})
			h, n, err := c.Backup(t.Context(), &to)
			c.Close()
			if err != nil || h != want || n != int64(len(file)) || !bytes.Equal(to.Bytes(), file) || !bytes.Equal(seen.Bytes(), file) || reported != int64(size) {
				t.Errorf("size %d: reported %d, %d of %d bytes, %d seen, %+v, %v", size, reported, n, len(file), seen.Len(), h, err)
			}
		}
	})
}

func TestTruncatedBackupDownloadFails(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, file := testBackup(t)
		for _, size := range []int{len(file), chunked} {
			for _, received := range []int{0, 5, 100, len(file) / 2, len(file) - 1} {
				_, _, err := newClient(t, 5*time.Second, serve(t, sendBody(size, file[:received], true))).Backup(t.Context(), io.Discard)
				wantKind(t, err, api.Unreachable, "is incomplete")
			}
		}
	})
}

func TestStaleBackupCallsOnStale(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, file := testBackup(t)
		node := serve(t, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Floe-Node", "n2")
			w.Write(file)
		})
		var got client.Copy
		c := clientFor(t, client.Config{Addresses: []string{node}, Stale: true, OnStale: func(from client.Copy) { got = from }})
		defer c.Close()
		if _, _, err := c.Backup(t.Context(), io.Discard); err != nil || got.Node != "n2" {
			t.Errorf("got %v, and OnStale got %+v", err, got)
		}
	})
}
