package discovery

import (
	"fmt"
	"testing"
	"time"
)

func TestBookPrefersDirectAndWorkingAddresses(t *testing.T) {
	b := NewBook("self")
	check := func(what, want string) {
		t.Helper()
		if got, ok := b.Pick("n"); got != want || ok != (want != "") {
			t.Errorf("%s: got %q, want %q", what, got, want)
		}
	}
	check("unknown", "")
	b.Told(map[string]string{"n": "h:1", "self": "h:9"})
	check("hearsay", "h:1")
	b.SetReplicated(map[string]string{"n": "h:2"})
	check("the state over hearsay", "h:2")
	b.Heard("n", "h:3")
	check("itself over the state", "h:3")
	b.Failed("h:3")
	check("passed over after a failure", "h:2")
	b.Failed("h:2")
	b.Failed("h:1")
	check("all failed: the one that failed first", "h:3")
	b.Worked("h:2")
	check("works again", "h:2")
	if _, ok := b.Pick("self"); ok {
		t.Error("the book holds an address for its own node")
	}
}

func TestFailedAddressIsPreferredAgainAfterAWhileOrAHello(t *testing.T) {
	withFixture(t, func(f *fixture) {
		f.Book.Heard("n2", "new:1")
		f.Book.Failed("new:1")
		time.Sleep(badFor)
		f.want("address", f.addressOf("n2"), "n2:1")
		time.Sleep(time.Nanosecond)
		f.want("address later", f.addressOf("n2"), "new:1")
		f.Book.Failed("n2:1")
		time.Sleep(time.Nanosecond)
		f.Book.Failed("new:1")
		f.want("address after both failed", f.addressOf("n2"), "n2:1")
		f.Book.Heard("n2", "new:1")
		f.want("address after a hello", f.addressOf("n2"), "new:1")
	})
}

func TestBookHoldsOnlyMembersWhileTheyAreKnown(t *testing.T) {
	withFixture(t, func(f *fixture) {
		b := f.Book
		b.Heard("n1", "self:1")
		b.Heard("n2", "")
		b.Heard("n5", "n5:1")
		b.Told(map[string]string{"n2": "n2:1", "n3": "a:1", "n6": "n6:1", "n7": ""})
		own, _ := b.Pick("n1")
		f.want("own address", own, "n1:1")
		f.want("Of", b.Of([]string{"n1", "n2", "n3", "n7"}), "[a:1 n2:1 n3:1]")

		b.SetMembers(map[string]bool{"n1": true, "n3": true})
		b.Told(map[string]string{"n8": "n8:1"})
		f.want("All", fmt.Sprint(b.All()), "[a:1 n3:1] map[n3:n3:1]")
		f.want("former members", b.Of([]string{"n5", "n6", "n8"}), "[]")

		b.Heard("n5", "n5:1")
		b.SetMembers(nil)
		b.Told(map[string]string{"n8": "n8:1"})
		f.want("without the restriction", b.Of([]string{"n5", "n8"}), "[n8:1]")
	})
}

func TestBookLimitsWhatOtherNodesCanAdd(t *testing.T) {
	b := NewBook("self")
	for i := range 3000 {
		b.Told(map[string]string{fmt.Sprint(i): "h:1"})
		b.Failed(fmt.Sprint("h:", i))
	}
	if len(b.indirect) != 1024 || len(b.bad) > 1025 {
		t.Errorf("the book holds %d addresses and %d failures", len(b.indirect), len(b.bad))
	}
}

func TestCheckAddressRequiresAHostAndAPort(t *testing.T) {
	for text, valid := range map[string]bool{"h:1": true, "[::1]:65535": true, "h": false, ":1": false, "h:0": false, "h:65536": false} {
		if err := CheckAddress(text); (err == nil) != valid {
			t.Errorf("CheckAddress(%q) = %v", text, err)
		}
	}
}

func TestSampleLeavesItsInputUnchanged(t *testing.T) {
	list := []string{"a", "b", "c", "d", "e", "f", "g", "h"}
	if got := Sample(list, 2); len(got) != 2 || fmt.Sprint(list) != "[a b c d e f g h]" {
		t.Errorf("sample = %v, list = %v", got, list)
	}
}
