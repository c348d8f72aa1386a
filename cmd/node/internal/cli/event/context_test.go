package event

import (
	"maps"
	"testing"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/flagvalue"
)

func TestContextRefusesTwoValuesForOneKey(t *testing.T) {
	contextOf := func(pairs ...string) (map[string]string, error) {
		flags := pflag.NewFlagSet("", pflag.ContinueOnError)
		flags.Var(&flagvalue.Repeated{Items: pairs}, "context", "")
		return ContextOf(&command.Call{Flags: flags})
	}

	if got, err := contextOf("k=1", "k=2"); err == nil {
		t.Errorf("two values: got %v", got)
	}
	if got, err := contextOf("k=1", "l=2", "k=1"); err != nil || !maps.Equal(got, map[string]string{"k": "1", "l": "2"}) {
		t.Errorf("the same value twice: got %v, %v", got, err)
	}
}
