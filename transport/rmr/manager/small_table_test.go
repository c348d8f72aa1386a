package manager

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"testing"

	"floe/fsm"
)

// routeChange returns the snapshots before and after a change of a table with routes for the senders x:1 and y:1.
func routeChange(t *testing.T) (from, to *snapshot) {
	g := newFakeNode(t)
	g.load(t, "mse|100|-1|a:1", "mse|101,x:1|-1|for-x:1", "mse|101,y:1|-1|for-y:1")
	for _, name := range []string{"x:1", "y:1"} {
		g.must(t, fsm.RegisterApp{Name: name, Node: "n1"})
	}
	from = newSnapshot(nil, g.View(), "n1")
	g.load(t, "updatert|start", "mse|100|-1|for-all:1")
	return from, newSnapshot(from, g.View(), "n1")
}

func TestSmallTableHasTheOwnRoutesOfEachApp(t *testing.T) {
	from, to := routeChange(t)
	cache := newContentCache("n1", 0)
	for _, c := range []struct {
		who  audience
		want []string
	}{
		{audience{own: []string{"x:1"}}, []string{"for-all", "for-x"}},
		{audience{own: []string{"y:1"}}, []string{"for-all", "for-y"}},
		{audience{}, []string{"for-all"}},
		{audience{allEntries: true}, []string{"for-all", "for-x", "for-y"}},
	} {
		text := cache.smallTable(from, to, c.who, maxMessage).texts[0]
		for _, host := range []string{"for-all", "for-x", "for-y"} {
			if bytes.Contains(text, []byte(host)) != slices.Contains(c.want, host) {
				t.Errorf("%+v: table %q, want the routes to %q", c.who, text, c.want)
			}
		}
	}
}

func TestSmallTableIsEncodedOnceAndFitsOneMessageOfTheLimit(t *testing.T) {
	from, to := routeChange(t)
	cache := newContentCache("n1", 0)
	table := cache.smallTable(from, to, audience{}, maxMessage)
	if cache.smallTable(from, to, audience{}, maxMessage) != table {
		t.Error("the shared table was encoded again")
	}
	for _, c := range []struct {
		chunk, limit int
		small        bool
	}{{0, table.size, true}, {0, table.size - 1, false}, {table.size / 2, maxMessage, false}} {
		small := newContentCache("n1", c.chunk).smallTable(from, to, audience{}, c.limit) != nil
		if small != c.small {
			t.Errorf("%+v: small = %v", c, small)
		}
	}
}

func TestSmallTablesHaveUnchangedGroupsInEachOrderAboutEquallyOften(t *testing.T) {
	const messages = 300
	route := regexp.MustCompile(`mse\|100\|-1\|(.*)`)
	for _, changesPerMessage := range []int{1, 3} {
		g, cache, starts := newFakeNode(t), newContentCache("n1", 0), map[string]int{}
		g.load(t, "mse|100|-1|a:1,b:1,c:1;d:1,e:1,f:1;g:1")
		from := newSnapshot(nil, g.View(), "n1")
		for i := range messages * changesPerMessage {
			changed := fmt.Sprintf("mse|101|-1|x:%d,y:1", i+1)
			g.load(t, "updatert|start", changed)
			to := newSnapshot(from, g.View(), "n1")
			text := cache.smallTable(from, to, audience{}, maxMessage).texts[0]
			if !bytes.Contains(text, []byte(changed)) {
				t.Fatalf("table %q lacks %q", text, changed)
			}
			if i%changesPerMessage == 0 {
				starts[string(route.FindSubmatch(text)[1])]++
			}
			from = to
		}
		for _, groups := range []string{
			"a:1,b:1,c:1;d:1,e:1,f:1;g:1", "b:1,c:1,a:1;e:1,f:1,d:1;g:1", "c:1,a:1,b:1;f:1,d:1,e:1;g:1",
			"a:1,c:1,b:1;d:1,f:1,e:1;g:1", "b:1,a:1,c:1;e:1,d:1,f:1;g:1", "c:1,b:1,a:1;f:1,e:1,d:1;g:1",
		} {
			if len(starts) != 6 || starts[groups] < messages/10 {
				t.Fatalf("%d changes per message: %v", changesPerMessage, starts)
			}
		}
	}
}
