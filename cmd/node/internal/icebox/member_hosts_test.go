package icebox

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/go-hclog"

	"floe/fsm"
)

func membersAt(index uint64, hosts ...string) *fsm.View {
	view := new(fsm.View)
	view.Index = index
	for _, host := range hosts {
		view.Members = append(view.Members, fsm.Member{Addresses: map[string][]string{"peer": {host + ":1"}}})
	}
	return view
}

func recorderIn(dir string, join ...string) *memberRecorder {
	return newMemberRecorder(newReplicaHosts(join, hclog.NewNullLogger()), filepath.Join(dir, hostsFile))
}

func wantAccess(t *testing.T, r *memberRecorder, host, want string) {
	t.Helper()
	ip := netip.MustParseAddr(host)
	got := "full"
	if !r.hosts.Admits(ip) {
		got = "none"
	} else if r.hosts.Former(ip) {
		got = "former"
	}
	if got != want {
		t.Errorf("%s has the access %q, want %q", host, got, want)
	}
}

func TestHostOfARemovedMemberIsFormerUntilItIsListedAgain(t *testing.T) {
	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, hostsFile), []byte(`["192.0.2.3", "damaged"]`), 0o600))
	r := recorderIn(dir)
	r.record(t.Context(), membersAt(1, "192.0.2.1", "192.0.2.2"))
	wantAccess(t, r, "::ffff:192.0.2.2", "full")
	r.record(t.Context(), membersAt(2, "192.0.2.1"))
	wantAccess(t, r, "192.0.2.2", "former")
	wantAccess(t, r, "192.0.2.3", "none")
	wantAccess(t, recorderIn(dir), "192.0.2.2", "former")
	wantAccess(t, recorderIn(dir, "192.0.2.2:1"), "192.0.2.2", "full")
}

func TestNamedVotersAreAdmittedUntilTheReplicaHasCaughtUp(t *testing.T) {
	r := recorderIn(t.TempDir())
	r.hosts.named["listed"] = namedVoters{hosts: []netip.Addr{netip.MustParseAddr("192.0.2.2")}, applied: 5}
	r.record(t.Context(), membersAt(4))
	wantAccess(t, r, "192.0.2.2", "full")
	r.record(t.Context(), membersAt(5))
	wantAccess(t, r, "192.0.2.2", "none")
}

func TestOldestFormerHostIsForgottenAtTheLimit(t *testing.T) {
	r := recorderIn(t.TempDir())
	for i := range maxFormerHosts + 2 {
		r.hosts.setMembers([]netip.Addr{netip.MustParseAddr(fmt.Sprint("2001:db8::", i))}, 1)
	}
	wantAccess(t, r, "2001:db8::0", "none")
	wantAccess(t, r, "2001:db8::1", "former")
}
