package api

import (
	"strings"
	"testing"
)

func TestWarningsForHasOneTextForEachField(t *testing.T) {
	for _, row := range []struct {
		link    Link
		request NewLink
		want    string
	}{
		{link: Link{Encrypted: new(true), Cost: 2}, request: NewLink{Cost: 2}},
		{link: Link{Cost: 2}, request: NewLink{Replace: true}},
		{link: Link{Cost: 2}, want: "keeps its cost 2"},
		{link: Link{Encrypted: new(false)}, want: "is unencrypted"},
		{link: Link{LowerSizeMax: 9}, want: "(9 bytes)"},
		{link: Link{EndsDurability: true}, want: "not durable"},
		{link: Link{Warning: "only loopback"}, want: "only loopback"},
	} {
		got := row.link.WarningsFor(row.request)
		if row.want == "" && got != nil || row.want != "" && (len(got) != 1 || !strings.Contains(got[0], row.want)) {
			t.Errorf("%+v: got %q", row, got)
		}
	}
}
