package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// scripts/test selects these tests by name, and skips the same names later. So a renamed one would drop out of the default
// run, and a namesake in another package would never run.
func TestEachMainTestExistsOnceWhereScriptsTestLooksForIt(t *testing.T) {
	list, err := os.ReadFile("main-tests.txt")
	if err != nil {
		t.Fatal(err)
	}
	declaration := regexp.MustCompile(`(?m)^func (Test\w+)\(`)
	packages := map[string][]string{}
	err = filepath.WalkDir("../..", func(path string, d os.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (d.Name() == "out" || d.Name() == "node_modules" || d.Name() == ".git" || d.Name() == "floe-data"):
			return filepath.SkipDir
		case !strings.HasSuffix(path, "_test.go"):
			return nil
		}
		text, err := os.ReadFile(path)
		for _, match := range declaration.FindAllStringSubmatch(string(text), -1) {
			packages[match[1]] = append(packages[match[1]], filepath.Dir(path))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	searched := regexp.MustCompile(`/e2e/(cluster|ice|nats|rmr)$`)
	for _, name := range regexp.MustCompile(`(?m)^[^#\n].*`).FindAllString(string(list), -1) {
		if found := packages[name]; len(found) != 1 || !searched.MatchString(found[0]) {
			t.Errorf("%s is declared in %q", name, found)
		}
	}
}
