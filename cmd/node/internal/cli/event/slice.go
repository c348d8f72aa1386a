package event

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/flagvalue"
	"floe/transport/http/api"
	"floe/transport/slice"
)

// sliceFlags are not inherited, because the environment must not change what floe pub makes of its data.
func sliceFlags(f *pflag.FlagSet) {
	f.Bool("args", false, "let the node convert values, by the definitions of floe slice load")
	flagvalue.MarkNotInherited(f, "args")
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
	if c.Bool("args") {
		return nil, command.Usagef("--args and --slice are mutually exclusive")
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

// setNodeArgs is like setArgs, but leaves the encoding to the node.
func setNodeArgs(p *api.Publish, args []byte) error {
	if len(bytes.TrimSpace(args)) == 0 {
		args = []byte("{}")
	}
	if err := json.Unmarshal(args, new(json.RawMessage)); err != nil {
		return fmt.Errorf("cannot encode %s: the arguments are not JSON: %w", p.Operation, err)
	}
	p.Data = nil
	p.Args = args
	return nil
}

// argsSetter returns the function that gives an event its arguments, or nil if the flags name no definitions.
func argsSetter(c *command.Call, definitions *slice.Selection) func(*api.Publish, []byte) error {
	switch {
	case c.Bool("args"):
		return setNodeArgs
	case definitions != nil:
		return func(p *api.Publish, args []byte) error { return setArgs(p, definitions, args) }
	}
	return nil
}
