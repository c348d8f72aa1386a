package cli

import (
	"strings"
	"testing"

	"floe/cmd/node/internal/cli/clitest"
)

func TestNegativeNumbersAreArguments(t *testing.T) {
	for line, want := range map[string]string{
		"pub temp -18":             "pub -- temp -18",
		"pub temp -18.5 --cost -1": "pub --cost -1 -- temp -18.5",
		"pub temp -1e-3":           "pub -- temp -1e-3",
		"pub temp -.5":             "pub -- temp -.5",
		"--addr h pub temp -18,5":  "pub --addr h -- temp -18,5",
		"pub temp -":               "pub temp -",
		"pub temp -h":              "pub temp -h",
	} {
		got := protectNegativeNumbers(newRoot(clitest.Process()), strings.Fields(line))
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %q, want %s", line, got, want)
		}
	}
}
