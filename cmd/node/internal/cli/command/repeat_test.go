package command

import (
	"io"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/flagvalue"
)

func TestRepeatedFlagLosesNoValue(t *testing.T) {
	for _, c := range []struct {
		line, flag string
		nodeFlags  bool
		want       string // "" if the line is refused
	}{
		{line: "--text secret1 --text secret2", flag: "text"},
		{line: "--text default --text b", flag: "text"},
		{line: "--int 1 --int=2", flag: "int"},
		{line: "--text a", flag: "text", want: "a"},
		{line: "--text a --text=a", flag: "text", want: "a"},
		{line: "--list a --list b", flag: "list", want: "a,b"},
		{line: "--growing a --growing b", flag: "growing", want: "a,b"},
		{line: "--switch --switch=false", flag: "switch", want: "false"},
		{line: "--addr a:1 --addr b:1", flag: "addr", want: "b:1"},
		{line: "--text a --text b", flag: "text", nodeFlags: true, want: "b"},
	} {
		spec := Spec{NodeFlags: c.nodeFlags, Flags: func(f *pflag.FlagSet) {
			f.Var(flagvalue.Text("default"), "text", "")
			f.Int("int", 0, "")
			f.Var(&flagvalue.Repeated{}, "list", "")
			f.Var(flagvalue.AddingUp(flagvalue.Text(""), ","), "growing", "")
			f.Bool("switch", false, "")
		}}
		flags := pflag.NewFlagSet("", pflag.ContinueOnError)
		flags.SetOutput(io.Discard)
		spec.AddFlags(flags, true)

		err := flags.Parse(strings.Fields(c.line))
		if c.want != "" {
			if got := flags.Lookup(c.flag).Value.String(); err != nil || got != c.want {
				t.Errorf("%s: got %q, %v; want %q", c.line, got, err, c.want)
			}
			continue
		}
		want := "--" + c.flag + " takes one value, and was given two; remove one, or run the command once for each"
		if err == nil || FlagError(flags, err).Error() != want {
			t.Errorf("%s: got %v", c.line, err)
		}
	}
}

func TestOwnConnectionFlagOfALocalCommandCanBeOverridden(t *testing.T) {
	spec := Spec{Local: true, Flags: func(f *pflag.FlagSet) { f.Var(flagvalue.Text(""), "tls-ca", "") }}
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	spec.AddFlags(flags, true)
	if err := flags.Parse([]string{"--tls-ca=a", "--tls-ca=b"}); err != nil || flags.Lookup("tls-ca").Value.String() != "b" {
		t.Errorf("got %v, %v", flags.Lookup("tls-ca").Value, err)
	}
}
