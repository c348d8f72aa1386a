package node

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/clitest"
	"floe/cmd/node/internal/cli/flagvalue"
)

func TestManualListsTheFlagsThatSettingsDoNotReach(t *testing.T) {
	var ignored []string
	for _, c := range clitest.Process().Commands() {
		flags := pflag.NewFlagSet(c.Name, pflag.ContinueOnError)
		c.AddFlags(flags, true)
		flags.VisitAll(func(f *pflag.Flag) {
			isGuard := flags.Lookup(guardedFlag[f.Name]) != nil || slices.Contains(refusedGuards["floe "+c.Path()], f.Name)
			if f.Annotations[flagvalue.NotInherited] != nil && !isGuard && f.Name != "data" { // the row of --data names no command
				ignored = append(ignored, c.Path()+" --"+f.Name)
			}
		})
	}

	page, err := os.ReadFile("../../../../../docs/reference/configuration.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(page), "| Flags that are ignored in the environment and the file |")
	table, _, _ = strings.Cut(table, "\n\n")
	code := regexp.MustCompile("`([^`]+)`")
	var listed []string
	for row := range strings.Lines(table) {
		commands, flags, _ := strings.Cut(row, " | ")
		for _, c := range code.FindAllStringSubmatch(commands, -1) {
			for _, f := range code.FindAllStringSubmatch(flags, -1) {
				listed = append(listed, c[1]+" "+f[1])
			}
		}
	}

	if diff := cmp.Diff(ignored, listed, cmpopts.SortSlices(strings.Compare)); diff != "" {
		t.Errorf("the table of configuration.md differs (-commands +manual):\n%s", diff)
	}
}
