package discovery

import "testing"

func TestBookPrefersDirectAndWorkingAddresses(t *testing.T) {
	b := NewBook("self")
	check := func(what, want string) {
		t.Helper()
		if got, _ := b.Pick("n"); got != want {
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
