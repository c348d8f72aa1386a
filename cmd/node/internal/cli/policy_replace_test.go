package cli

import (
	"strings"
	"testing"
)

func TestPolicySetEndsDurabilityOnlyOnRequest(t *testing.T) {
	_, address := start(t)
	for _, step := range []struct {
		args    string
		code    int
		durable bool
	}{
		{"a --durable", 0, true}, {"a --max-age 1h", 2, true}, {"b --max-age 1h", 0, true},
		{"a --max-age 1h --durable=false", 0, false}, {"a --max-age 2h", 0, false},
	} {
		code, _, errs := runLive(address, strings.Fields("policy set "+step.args)...)
		if list, _ := mustRun(t, address, "policy", "list"); code != step.code || strings.Contains(list, "yes") != step.durable {
			t.Errorf("%+v: exit %d: %s%s", step, code, errs, list)
		}
	}
}
