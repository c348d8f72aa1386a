package appaddr

import (
	"slices"
	"strings"
	"testing"

	"floe/fsm"
)

func TestOnlyALaterRecordWithTheSameAddressesSucceeds(t *testing.T) {
	for name, c := range map[string]struct {
		former, next string
		want         bool
	}{
		"same address":         {former: "10.0.0.1:2 a:2", next: "10.0.0.1:2 b:2", want: true},
		"same behind a proxy":  {former: "10.0.0.9:2 10.0.0.1:2", next: "10.0.0.9:2 10.0.0.1:2", want: true},
		"other behind a proxy": {former: "10.0.0.9:2 10.0.0.1:2", next: "10.0.0.9:2 10.0.0.2:2"},
		"other control port":   {former: "10.0.0.1:2", next: "10.0.0.1:3"},
		"unspecified":          {former: "10.0.0.9:2 0.0.0.0:2", next: "10.0.0.9:2 0.0.0.0:2"},
		"only names":           {former: "a:2", next: "b:2"},
	} {
		sorted := OldestFirst([]fsm.App{{Serial: 2, Control: strings.Fields(c.next)}, {Serial: 1, Control: strings.Fields(c.former)}})
		if got := Succeeds(sorted[1], sorted[0]); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
		if Succeeds(sorted[0], sorted[1]) {
			t.Errorf("%s: the older record succeeds the newer one", name)
		}
	}
}

func TestEndpointsHaveTheDataPortOfTheName(t *testing.T) {
	for name, test := range map[string]struct {
		app  fsm.App
		want []string
	}{
		"a name":       {fsm.App{Name: "kpi:4560", Control: []string{"10.0.0.1:4561", "kpi:4561", "10.0.0.1:4571"}}, []string{"kpi:4560", "10.0.0.1:4560"}},
		"a replica":    {fsm.App{Name: "kpi:4560@[::1]:4561", Control: []string{"[::1]:4561"}}, []string{"kpi:4560", "[::1]:4560"}},
		"no data port": {fsm.App{Name: "kpi", Control: []string{"10.0.0.1:4561"}}, []string{"kpi"}},
		"no address":   {fsm.App{Name: "kpi:4560", Control: []string{"x"}}, []string{"kpi:4560"}},
	} {
		if got := Endpoints(test.app); !slices.Equal(got, test.want) {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}
