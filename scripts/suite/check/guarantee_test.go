package check_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/scripts/suite/check"
)

func TestGuaranteesMatchTheListOfChecks(t *testing.T) {
	page, err := os.ReadFile("../../checks.md")
	if err != nil {
		t.Fatal(err)
	}
	link := regexp.MustCompile(`\[([^]]*)\]\([^)]*\)`)
	var documented, checked []string
	group := ""
	for line := range strings.Lines(string(page)) {
		if heading, ok := strings.CutPrefix(line, "## "); ok {
			group = strings.TrimSpace(heading)
		}
		if name, _, ok := strings.Cut(strings.TrimPrefix(line, "| "), " | Failure suite"); ok {
			documented = append(documented, group+": "+link.ReplaceAllString(name, "$1"))
		}
	}
	for _, g := range check.Guarantees {
		checked = append(checked, string(g.Group)+": "+g.Name)
		if g.ID.Guarantee() != g {
			t.Errorf("the id %s is used twice", g.ID)
		}
	}
	if d := cmp.Diff(documented, checked); d != "" {
		t.Errorf("rows checked by the failure suite (-checks.md +check.Guarantees):\n%s", d)
	}
}
