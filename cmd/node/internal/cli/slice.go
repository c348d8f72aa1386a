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
	f.Var(&list{kind: "names"}, "interface", "use only the operations of these Slice interfaces, `NAME[,...]`")
	markNotInherited(f, "slice")
	markNotInherited(f, "interface")
}

// loadSlice returns the definitions that --slice and --interface select, or nil without them.
func loadSlice(c *call) (*slice.Definitions, error) {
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
	if c.flags.Changed("interface") {
		return definitions.Only(items("interface"))
	}
	return definitions, nil
}

// setMode gives an event the mode of its operation, unless it has one.
func setMode(p *api.Publish, definitions *slice.Definitions) error {
	if p.Mode != nil {
		return nil
	}
	mode, err := definitions.Mode(p.Operation)
	p.Mode = &mode
	return err
}

// setArgs makes an event a call of its operation. args is a JSON object; empty text stands for {}.
func setArgs(p *api.Publish, definitions *slice.Definitions, args []byte) (err error) {
	if err := setMode(p, definitions); err != nil {
		return err
	}
	if len(bytes.TrimSpace(args)) == 0 {
		args = []byte("{}")
	}
	p.Encapsulation = true
	if p.Data, err = definitions.Encode(p.Operation, args); err != nil {
		return fmt.Errorf("cannot encode %s: %w", p.Operation, err)
	}
	return nil
}
