package cli

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/slice"
	"floe/transport/http/api"
)

// sliceFlags are not inherited, because a node's own setting must not change what floe pub makes of its data.
func sliceFlags(f *pflag.FlagSet) {
	f.Var(&list{kind: "paths"}, "slice", "Slice files or directories, `PATH[,...]`; may be repeated")
	f.Var(&list{kind: "names"}, "interface", "the Slice interfaces to use, for all topics or for a topic or pattern, `[TOPIC=]NAME[,...]`")
	markNotInherited(f, "slice")
	markNotInherited(f, "interface")
}

// loadSlice returns the definitions that --slice and --interface select, or nil without them.
func loadSlice(c *call) (*slice.Selection, error) {
	if !c.flags.Changed("slice") {
		if c.flags.Changed("interface") {
			return nil, usagef("--interface needs --slice")
		}
		return nil, nil
	}
	items := func(flag string) []string {
		return strings.FieldsFunc(c.text(flag), func(r rune) bool { return r == ',' })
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
