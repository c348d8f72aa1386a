package event

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/flagvalue"
	"floe/transport/http/api"
	"floe/transport/slice"
)

// sliceFlags are not inherited, because a node's own setting must not change what floe pub makes of its data.
func sliceFlags(f *pflag.FlagSet) {
	f.Var(&flagvalue.Repeated{Kind: "paths"}, "slice", "Slice files or directories, `PATH[,...]`; may be repeated")
	f.Var(&flagvalue.Repeated{Kind: "names"}, "interface",
		"the Slice interfaces to use, for all topics or for a topic or pattern, `[TOPIC=]NAME[,...]`")
	flagvalue.MarkNotInherited(f, "slice")
	flagvalue.MarkNotInherited(f, "interface")
}

// loadSlice returns the definitions that --slice and --interface select, or nil without them.
func loadSlice(c *command.Call) (*slice.Selection, error) {
	if !c.Flags.Changed("slice") {
		if c.Flags.Changed("interface") {
			return nil, command.Usagef("--interface needs --slice")
		}
		return nil, nil
	}
	items := func(flag string) []string {
		return strings.FieldsFunc(c.Text(flag), func(r rune) bool { return r == ',' })
	}
	definitions, err := slice.Load(items("slice"))
	if err != nil {
		return nil, fmt.Errorf("--slice: %w", err)
	}
	return definitions.Select(items("interface"))
}

// setMode gives an event the mode of its operation, unless it has one.
func setMode(p *api.Publish, definitions *slice.Selection) error {
	if p.Mode != nil {
		return nil
	}
	mode, err := definitions.For(p.Topic, p.Subject).Mode(p.Operation)
	p.Mode = &mode
	return err
}

// setArgs makes an event a call of its operation. args is a JSON object; empty text stands for {}.
func setArgs(p *api.Publish, definitions *slice.Selection, args []byte) (err error) {
	if err := setMode(p, definitions); err != nil {
		return err
	}
	if len(bytes.TrimSpace(args)) == 0 {
		args = []byte("{}")
	}
	p.Encapsulation = true
	p.Data, err = definitions.For(p.Topic, p.Subject).Encode(p.Operation, args)
	if err != nil {
		return fmt.Errorf("cannot encode %s: %w", p.Operation, err)
	}
	return nil
}
