package doctest_test

import (
	"regexp"
	"testing"
)

func TestListOfChecksCitesExistingTests(t *testing.T) {
	known := testNames(t)
	named := regexp.MustCompile("`(Test\\w+)`").FindAllStringSubmatch(read(t, root+"/scripts/checks.md"), -1)
	if len(named) == 0 {
		t.Error("checks.md names no test")
	}
	for _, m := range named {
		if !known[m[1]] {
			t.Errorf("checks.md names %s, which does not exist", m[1])
		}
	}
}
