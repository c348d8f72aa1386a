package certs_test

import (
	"context"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/fsm"
	"floe/scripts/floetest/poll"
	"floe/scripts/floetest/syncbuf"
	"floe/scripts/floetest/virtual"
	"floe/transport/certs"
	"floe/transport/wire"
)

var eventually = poll.Until

func run(t *testing.T, s *certs.Source) chan<- os.Signal {
	t.Helper()
	again := make(chan os.Signal)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { s.Run(ctx, again) })
	t.Cleanup(func() { cancel(); running.Wait() })
	return again
}

// New connections use a renewed certificate. No call fails meanwhile, and existing connections stay open.
func TestPeerPortReloadsCertificates(t *testing.T) {
	w := newTestCA(t, "demo")
	n1, n2 := w.node("n1", time.Hour), w.node("n2", time.Hour)
	again := run(t, n1)
	port := peerPort(t, n1, new(syncbuf.Buffer))
	persistent := wire.NewClient(withLongTimeouts(wire.Options{WrapDialled: n2.Dialled}))
	defer persistent.Close()
	checkCall := func() {
		t.Helper()
		if got, err := persistent.Call(t.Context(), port.Advertised(), "who", nil); err != nil || string(got) != "n2" {
			t.Fatalf("got %q, %v", got, err)
		}
	}
	checkCall()
	old, _ := n1.Ends()
	w.files("n1", certs.Name{Node: "n1"}, 90*24*time.Hour)
	again <- nil
	eventually(t, "the new certificate is in use", func() bool {
		if _, err := call(t, wire.Options{WrapDialled: n2.Dialled}, port.Advertised()); err != nil {
			t.Fatal(err)
		}
		now, _ := n1.Ends()
		return now.After(old)
	})
	checkCall()
}

func TestChangedFilesAreReadWithoutASignal(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newTestCA(t, "demo")
		files := w.files("n1", certs.Name{Node: "n1"}, time.Hour)
		// Set the modification time to the virtual clock, so that the next real write certainly changes it.
		if err := os.Chtimes(files.Cert, time.Now(), time.Now()); err != nil {
			t.Fatal(err)
		}
		n1, err := certs.Open(files, nil)
		if err != nil {
			t.Fatal(err)
		}
		run(t, n1)
		virtual.Wait()
		old, _ := n1.Ends()
		w.files("n1", certs.Name{Node: "n1"}, 90*24*time.Hour)
		time.Sleep(2 * time.Second)
		virtual.Wait()
		if now, _ := n1.Ends(); !now.After(old) {
			t.Errorf("the certificate in use still expires at %v", now)
		}
	})
}

func TestExpiredCertificateIsReplaced(t *testing.T) {
	w := newTestCA(t, "demo")
	n1 := w.node("n1", 90*24*time.Hour)
	logged := new(syncbuf.Buffer)
	n2, err := certs.Open(w.files("n2", certs.Name{Node: "n2"}, -time.Minute), hclog.New(&hclog.LoggerOptions{Output: logged}))
	if err != nil {
		t.Fatal(err)
	}
	again := run(t, n2)
	eventually(t, "the expiry is logged", func() bool { return strings.Contains(logged.String(), "n2.crt expired") })
	port := peerPort(t, n1, new(syncbuf.Buffer))
	if p := n2.Problems(time.Now()); len(p) != 1 || !strings.Contains(p[0], "expired") {
		t.Errorf("problems %q", p)
	}
	if _, err := call(t, wire.Options{WrapDialled: n2.Dialled}, port.Advertised()); err == nil || !strings.Contains(err.Error(), "rejects this node's certificate") {
		t.Errorf("got %v", err)
	}
	w.files("n2", certs.Name{Node: "n2"}, 90*24*time.Hour)
	again <- nil
	eventually(t, "the renewed node can connect", func() bool {
		_, err := call(t, wire.Options{WrapDialled: n2.Dialled}, port.Advertised())
		return err == nil && len(n2.Problems(time.Now())) == 0
	})
}

func TestAddedCAIsTrustedAfterReload(t *testing.T) {
	before, after := newTestCA(t, "demo"), newTestCA(t, "demo")
	n1 := before.node("n1", time.Hour)
	again := run(t, n1)
	port := peerPort(t, n1, new(syncbuf.Buffer))
	newcomer := after.files("n2", certs.Name{Node: "n2"}, time.Hour)
	both := append(read(t, before.dir+"/ca.crt"), read(t, after.dir+"/ca.crt")...)
	if err := os.WriteFile(newcomer.CA, both, 0o600); err != nil {
		t.Fatal(err)
	}
	n2, err := certs.Open(newcomer, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := call(t, wire.Options{WrapDialled: n2.Dialled}, port.Advertised()); err == nil {
		t.Error("a certificate of an unknown CA was accepted")
	}
	if err := os.WriteFile(before.dir+"/ca.crt", both, 0o600); err != nil {
		t.Fatal(err)
	}
	again <- nil
	eventually(t, "the new CA is trusted", func() bool {
		_, err := call(t, wire.Options{WrapDialled: n2.Dialled}, port.Advertised())
		return err == nil
	})
}

func write(t *testing.T, name string, b []byte) {
	t.Helper()
	if err := os.WriteFile(name, b, 0o600); err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, name string) []byte {
	t.Helper()
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// Unusable new files are reported as a problem, and the old certificates stay in use.
func TestFailedReloadKeepsOldCertificates(t *testing.T) {
	w := newTestCA(t, "demo")
	n1 := w.node("n1", 90*24*time.Hour)
	again := run(t, n1)
	for _, c := range []struct {
		want string
		put  func()
	}{
		{"no certificate in it", func() { _ = os.WriteFile(w.dir+"/ca.crt", []byte("x"), 0o600) }},
		{"of cluster demo, this is node n1", func() {
			if err := w.Save(w.dir, true); err != nil {
				t.Fatal(err)
			}
			f := w.files("n9", certs.Name{Node: "n9"}, time.Hour)
			_ = os.Rename(f.Cert, w.dir+"/n1.crt")
			_ = os.Rename(f.Key, w.dir+"/n1.key")
		}},
		{"private key does not match", func() {
			f := w.files("n8", certs.Name{Node: "n1"}, time.Hour)
			_ = os.Rename(f.Cert, w.dir+"/n1.crt")
		}},
	} {
		c.put()
		again <- nil
		eventually(t, c.want, func() bool { return strings.Contains(strings.Join(n1.Problems(time.Now()), "\n"), c.want) })
		if n1.Name().Node != "n1" {
			t.Errorf("Name() = %v, want node n1", n1.Name())
		}
	}
	w.files("n1", certs.Name{Node: "n1"}, 80*24*time.Hour)
	again <- nil
	eventually(t, "no problem is reported", func() bool { return len(n1.Problems(time.Now())) == 0 })
}

func TestOpenRejectsUnusableFiles(t *testing.T) {
	w := newTestCA(t, "demo")
	for want, f := range map[string]certs.Files{
		"a node certificate is required":       w.files("alice", certs.Name{Role: fsm.RoleCluster, Person: "alice"}, time.Hour),
		"identifies neither a node nor a role": {Cert: w.dir + "/ca.crt", Key: w.dir + "/ca.key", CA: w.dir + "/ca.crt"},
		"nowhere.crt":                          {Cert: w.dir + "/nowhere.crt", Key: w.dir + "/ca.key", CA: w.dir + "/ca.crt"},
		"ca.key: no certificate in it":         {Cert: w.dir + "/n1.crt", Key: w.dir + "/n1.key", CA: w.dir + "/ca.key"},
		"alice.key: tls: private key doe":      {Cert: w.dir + "/n1.crt", Key: w.dir + "/alice.key", CA: w.dir + "/ca.crt"},
	} {
		w.files("n1", certs.Name{Node: "n1"}, time.Hour)
		if _, err := certs.Open(f, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestProblemsWarnBeforeExpiry(t *testing.T) {
	w := newTestCA(t, "demo")
	n1 := w.node("n1", 15*24*time.Hour)
	for days, want := range map[int]string{0: "", 10: "", 12: "expires", 16: "expired"} {
		got := strings.Join(n1.Problems(time.Now().Add(time.Duration(days)*24*time.Hour)), "\n")
		if (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("after %d days: got %q, want %q", days, got, want)
		}
	}
}
