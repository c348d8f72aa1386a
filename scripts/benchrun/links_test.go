package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestRelativeTargetTakesTheLowestRowThatRan(t *testing.T) {
	var earlier []result
	for name, rate := range map[string]float64{"bare": 8, "near": 5, "other": 1} {
		r := rounds(payloadRate, []float64{rate}, nil)
		r.name = name
		earlier = append(earlier, r)
	}
	got := resolveTargets([]target{
		{metric: payloadRate, limit: 0.8, of: []string{"bare", "near", "absent"}},
		{metric: payloadRate, limit: 1, of: []string{"absent"}},
		noLoss,
	}, earlier)
	if len(got) != 2 || got[0].limit != 4 || got[1].metric != loss {
		t.Errorf("got %v, want a limit of 4 and no loss", got)
	}
}

func TestLinkTargetsReferToEarlierRows(t *testing.T) {
	seen := map[string]bool{}
	for _, r := range defaultRows(t, linksSuite) {
		for _, target := range r.targets {
			for _, name := range target.of {
				if !seen[name] {
					t.Errorf("%s refers to %s", r.name, name)
				}
			}
		}
		seen[r.name] = true
	}
}

func TestRenderOfLinksAloneChangesOnlyTheirBlock(t *testing.T) {
	all, manual := publication(t)
	dir := t.TempDir()
	if err := os.Rename(resultsPath(all, linksSuite), resultsPath(dir, linksSuite)); err != nil {
		t.Fatal(err)
	}
	outsideBlock := func() string {
		text, err := fill(readPages(manual), map[string]string{linksSuite: ""})
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	before := outsideBlock()
	if err := render(dir, manual); err != nil || outsideBlock() != before {
		t.Errorf("err = %v, want no change outside the block", err)
	}
	if page := readText(filepath.Join(manual, tablesPage)); !strings.Contains(page, "| line: bare TCP, 4 KiB | 1,000") {
		t.Errorf("the page lacks the results:\n%s", page)
	}
}
