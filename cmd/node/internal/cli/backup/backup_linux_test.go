package backup

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"floe/cmd/node/internal/cli/clitest"
	"floe/scripts/floetest/needs"
	"floe/transport/http/api"
	"floe/transport/http/backup"
)

// A large upload shows a progress bar, then a waiting message, and erases both before it prints the result. This
// applies to routes load (also in the shell), apply and restore.
func TestUploadShowsProgressOnTerminal(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	const size = 32 << 20 // more than the socket buffers hold
	dir := t.TempDir()
	routes, saved := filepath.Join(dir, "routes.txt"), filepath.Join(dir, "floe.backup")
	text := append([]byte("newrt|start\n"), bytes.Repeat([]byte(strings.Repeat("#", 1023)+"\n"), size/1024)...)
	if err := errors.Join(os.WriteFile(routes, text, 0o600), os.WriteFile(saved, fakeBackup(t, size), 0o600)); err != nil {
		t.Fatal(err)
	}
	const loaded = "loaded: 2 routes, 0 MEIDs, version 7\n"
	for _, c := range []struct {
		want string
		args []string
	}{
		{loaded, []string{"routes", "load", routes}},
		{loaded, []string{"apply", routes}},
		{loaded, []string{"admin", "-e", "routes load " + routes}},
		{"restored from cluster c1 at index 5 into cluster c2\n", []string{"restore", saved}},
	} {
		checkUploadProgress(t, c.want, c.args...)
	}
}

// checkUploadProgress runs a command that uploads 32 MiB to a fake node. The node reads the first MiB, reads the rest
// once the bar shows that much, and responds once the waiting message is on screen.
func checkUploadProgress(t *testing.T, want string, args ...string) {
	t.Helper()
	halfway, whole := make(chan struct{}), make(chan struct{})
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			_, _ = io.CopyN(io.Discard, r.Body, 1<<20) // the client reports any failure
			<-halfway
			_, _ = io.Copy(io.Discard, r.Body)
			<-whole
		}
		_, _ = io.WriteString(w, `{"version": 7, "routes": 2, "changed": true, "findings": [], "from_cluster_id": "c1", "from_index": 5, "cluster_id": "c2"}`)
	}))
	defer node.Close()
	at := map[string]chan struct{}{" MiB of 32.0 MiB": halfway, "32.0 MiB sent; the cluster is working on it": whole}
	see := func(screen string) bool {
		for text, reached := range at {
			if reached != nil && strings.Contains(screen, text) {
				close(reached)
				at[text] = nil
			}
		}
		return false
	}
	code, screen := clitest.OnTerminal(t, map[string]string{"FLOE_ADDR": node.Listener.Addr().String()}, see, args...)
	for _, reached := range at {
		if reached != nil { // the command never showed this text
			close(reached)
		}
	}
	if code != 0 || !regexp.MustCompile(`\r\x1b\[K\[#*\.+\] \d+ %, \S+ MiB of 32.0 MiB`).MatchString(screen) {
		t.Errorf("%v: exit %d, no bar in %q", args, code, screen)
	}
	if want = "\r\x1b[K" + want; !strings.Contains(screen, want) {
		t.Errorf("%v: got %q, want it to contain %q", args, screen, want)
	}
}

// A backup shows a progress bar, or a byte count if the node sends no size, and erases it before it prints the result.
func TestBackupShowsProgressOnTerminal(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	file := fakeBackup(t, 32<<20)
	for seen, length := range map[string]int{`\r\x1b\[K\[#+\.+\] \d+ %, \S+ MiB of 32.0 MiB`: len(file), `\r\x1b\[K\S+ MiB received, \d+s`: -1} {
		halfway := make(chan struct{})
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/v1/backup" {
				return
			}
			if length >= 0 {
				w.Header().Set("Content-Length", fmt.Sprint(length))
			}
			_, _ = w.Write(file[:len(file)/2]) // the client reports any failure
			w.(http.Flusher).Flush()
			<-halfway
			_, _ = w.Write(file[len(file)/2:])
		}))
		open, pattern := true, regexp.MustCompile(seen)
		see := func(screen string) bool {
			if open && pattern.MatchString(screen) {
				open = false
				close(halfway)
			}
			return false
		}
		path := filepath.Join(t.TempDir(), "floe.backup")
		code, screen := clitest.OnTerminal(t, map[string]string{"FLOE_ADDR": node.Listener.Addr().String()}, see, "backup", path)
		if open { // the command never showed its progress
			close(halfway)
		}
		node.Close()
		if code != 0 || !pattern.MatchString(screen) {
			t.Errorf("exit %d, no %s in %q", code, seen, screen)
		}
		if want := "\r\x1b[K" + path + ": 32.0 MiB\n"; !strings.Contains(screen, want) {
			t.Errorf("got %q, want it to contain %q", screen, want)
		}
	}
}

// If the connection breaks during a backup, the command fails, keeps an existing file, and leaves no temporary file.
func TestInterruptedBackupLeavesNoFile(t *testing.T) {
	file := fakeBackup(t, 1<<20)
	for _, length := range []int{len(file), -1} {
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/v1/backup" {
				return
			}
			if length >= 0 {
				w.Header().Set("Content-Length", fmt.Sprint(length))
			}
			_, _ = w.Write(file[:len(file)/2]) // the client reports any failure
			w.(http.Flusher).Flush()
			panic(http.ErrAbortHandler)
		}))
		dir := t.TempDir()
		old := filepath.Join(dir, "old.backup")
		if err := os.WriteFile(old, []byte("before"), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, path := range []string{old, filepath.Join(dir, "new.backup")} {
			code, out, errs := clitest.RunPatiently(t, map[string]string{"FLOE_ADDR": node.Listener.Addr().String()}, "backup", path)
			if code != api.Unreachable.Exit() || out != "" || !strings.Contains(errs, "is incomplete") {
				t.Errorf("exit %d, %q, %q", code, out, errs)
			}
		}
		node.Close()
		left, err := os.ReadDir(dir)
		if err != nil || len(left) != 1 {
			t.Errorf("left behind: %v, %v", left, err)
		}
		if b, err := os.ReadFile(old); err != nil || string(b) != "before" {
			t.Errorf("the backup before: %q, %v", b, err)
		}
	}
}

// fakeBackup returns a valid backup file with size bytes of content.
func fakeBackup(t *testing.T, size int) []byte {
	t.Helper()
	var b bytes.Buffer
	if err := backup.Write(&b, backup.Header{Node: "n1"}, func(w io.Writer) error { _, err := w.Write(make([]byte, size)); return err }); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}
