package flagvalue

import (
	"strings"

	"github.com/spf13/pflag"
)

// NotInherited marks a flag that is read only from the command line, because a variable or key of that name may exist
// for another command or for a wrapper script. It must not change the behavior of this command. Limits and guards
// have their own rules, in package node.
const NotInherited = "not-inherited"

// MarkNotInherited gives a flag the annotation NotInherited.
func MarkNotInherited(flags *pflag.FlagSet, name string) {
	flags.Lookup(name).Annotations = map[string][]string{NotInherited: {}}
}

// AddWithoutDefault adds a flag whose value is used only if it is given, so its help shows no default.
func AddWithoutDefault(f *pflag.FlagSet, v pflag.Value, name, usage string) {
	f.VarPF(v, name, "", usage).DefValue = ""
}

// JoinOptionalValues rewrites "--flag value" to "--flag=value" for flags whose value is optional. pflag would otherwise
// treat the value as an argument.
func JoinOptionalValues(args []string) []string {
	out := make([]string, 0, len(args))
	for i := 0; i < len(args); i++ {
		if args[i] == "--" {
			return append(out, args[i:]...)
		}
		if i+1 < len(args) && IsOptionalValue(args[i], args[i+1]) {
			out = append(out, args[i]+"="+args[i+1])
			i++
			continue
		}
		out = append(out, args[i])
	}
	return out
}

// IsOptionalValue reports whether word is a value for flag, and flag is one whose value is optional.
func IsOptionalValue(flag, word string) bool {
	switch flag {
	case "--insecure":
		return Insecure().Set(word) == nil
	case "--next": // anything that starts like a number, so that "5x" is reported as an invalid value
		digits := strings.TrimPrefix(word, "-")
		return digits != "" && digits[0] >= '0' && digits[0] <= '9'
	}
	return false
}

// BoolOr returns the value of a boolean flag, or fallback if it is not set.
func BoolOr(flags *pflag.FlagSet, name string, fallback bool) bool {
	f := flags.Lookup(name)
	if f == nil || !f.Changed {
		return fallback
	}
	return f.Value.String() == "true"
}
