package command

import (
	"cmp"
	"errors"
	"iter"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/flagvalue"
	"floe/routing"
)

// DidYouMean returns a suffix for an error message that suggests known words similar to word, or "" if there are none.
func DidYouMean(word string, known iter.Seq[string]) string {
	return Suggestion(routing.Near(word, known))
}

// Suggestion returns a suffix for an error message that suggests the first few of near, or "" if near is empty.
func Suggestion(near []string) string {
	if len(near) == 0 {
		return ""
	}
	return "; did you mean " + strings.Join(near[:min(len(near), 3)], " or ") + "?"
}

// FlagError converts a flag parsing error to a usage error, and suggests similar flags for an unknown one.
func FlagError(flags *pflag.FlagSet, err error) error {
	// pflag's message would show the value, which may be a secret.
	if bad, ok := errors.AsType[*pflag.InvalidValueError](err); ok && errors.Is(err, flagvalue.ErrRepeated) {
		return Usagef("--%s takes one value, and was given two; remove one, or run the command once for each", bad.GetFlag().Name)
	}

	var unknown *pflag.NotExistError
	if !errors.As(err, &unknown) {
		return Usagef("%v", err)
	}
	if name, _, _ := strings.Cut(unknown.GetSpecifiedShortnames(), "="); flags.Lookup(name) != nil {
		return Usagef("%v%s", err, Suggestion([]string{"--" + name}))
	}
	if len(unknown.GetSpecifiedName()) < 2 {
		return Usagef("%v", err)
	}
	var names []string
	flags.VisitAll(func(f *pflag.Flag) { names = append(names, "--"+f.Name) })
	given := "--" + unknown.GetSpecifiedName()
	synonym := func(name string) bool { return slices.Contains(strings.Fields(flagSynonyms[name]), given) }
	meant := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !synonym(name) })
	return Usagef("%v%s", err, cmp.Or(Suggestion(meant), DidYouMean(given, slices.Values(names))))
}

// flagSynonyms is like commandSynonyms for flags.
var flagSynonyms = map[string]string{
	"--addr":     "--server --endpoint --endpoints --url --host --address",
	"--data":     "--data-dir --store-dir --dir",
	"--id":       "--name --node --node-id",
	"--join":     "--peers --retry-join --initial-cluster",
	"--bind":     "--listen --host --addr",
	"--context":  "--header --headers",
	"--json":     "--output --format",
	"--diff":     "--dry-run --check --plan",
	"--check":    "--dry-run",
	"--tls-ca":   "--cacert --ca --ca-file",
	"--tls-cert": "--cert",
	"--tls-key":  "--key",
}
