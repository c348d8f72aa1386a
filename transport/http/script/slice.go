package script

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/pflag"
)

// SliceDir is the directory of the Slice files among the files of an export or an apply.
const SliceDir = "slice"

// SliceLoad is the command slice load PATH... [--root DIR] [--interface [TOPIC=]NAME,...]. The client reads the files that
// it names, and the node reads its interface choices.
type SliceLoad struct {
	Paths      []string
	Root       string
	Interfaces []string
}

// ParseSliceLoad parses the words of a command that follow "slice load".
func ParseSliceLoad(words []string) (SliceLoad, error) {
	var load SliceLoad
	var roots, choices []string
	f := pflag.NewFlagSet("", pflag.ContinueOnError)
	f.SetOutput(io.Discard)
	f.StringArrayVar(&roots, "root", nil, "")
	f.StringArrayVar(&choices, "interface", nil, "")
	if err := f.Parse(words); err != nil {
		return load, fmt.Errorf("%.200s", err.Error())
	}

	load.Paths = f.Args()
	load.Interfaces = SplitChoices(choices)
	switch {
	case len(load.Paths)+len(load.Interfaces) == 0:
		return load, errors.New("slice load needs a path or --interface")
	case len(roots) > 1:
		return load, errors.New("--root is given twice")
	case len(roots) == 1:
		load.Root = roots[0]
	}
	return load, nil
}

// SplitChoices returns the interface choices in the values of --interface.
func SplitChoices(values []string) []string {
	return strings.FieldsFunc(strings.Join(values, ","), func(r rune) bool { return r == ',' })
}
