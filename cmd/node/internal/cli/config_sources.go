package cli

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"floe/cmd/node/internal/textfile"
	"floe/routing"
)

// envAliases maps flags to an additional environment variable that sets them.
var envAliases = map[string]string{"seed-routes": "FLOE_SEED_RT"}

// commandLineOnly lists the flags that are not read from the environment or the configuration file.
var commandLineOnly = []string{"help", "config", "version"}

const envPrefix = "FLOE_"

// envName returns the environment variable that sets a flag.
func envName(flag string) string {
	return envPrefix + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// envOnly lists the environment variables that are read directly instead of setting a flag.
var envOnly = []string{"FLOE_CONFIG", "FLOE_TOKEN", "FLOE_GOSSIP_KEY"}

// kubernetesEnv matches the variables that Kubernetes sets in every container for a service named floe or floe-*.
var kubernetesEnv = regexp.MustCompile(`^FLOE_(\w+_)?(SERVICE_(HOST|PORT(_\w+)?)|PORT(_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?)?)$`)

// unknownEnv returns the FLOE_ variables in environ that no command uses. hints[i] suggests a similar known variable
// for names[i], or is empty.
func unknownEnv(environ []string) (names, hints []string) {
	known := map[string]bool{} // without the common prefix, which would make all names look similar
	addKnown := func(name string) { known[strings.TrimPrefix(name, envPrefix)] = true }
	for _, name := range envOnly {
		addKnown(name)
	}
	for _, c := range commandTable() {
		flags := pflag.NewFlagSet(c.name, pflag.ContinueOnError)
		c.addFlags(flags, true)
		flags.VisitAll(func(f *pflag.Flag) { addKnown(envName(f.Name)) })
	}
	for _, name := range envAliases {
		addKnown(name)
	}
	for _, variable := range slices.Sorted(slices.Values(environ)) {
		name, _, _ := strings.Cut(variable, "=")
		word, is := strings.CutPrefix(name, envPrefix)
		if !is || known[word] || kubernetesEnv.MatchString(name) {
			continue
		}
		names, hints = append(names, name), append(hints, "")
		if alike := routing.Near(word, maps.Keys(known)); len(alike) > 0 {
			hints[len(hints)-1] = "; did you mean " + envPrefix + strings.Join(alike, " or "+envPrefix) + "?"
		}
	}
	return names, hints
}

const unknownEnvMessage = "ignoring an unknown environment variable"

// warnUnknownEnv warns only about likely typos. Other unknown variables may be meant for scripts that wrap floe.
func warnUnknownEnv(std stdio) {
	names, hints := unknownEnv(std.environ)
	for i, name := range names {
		if hints[i] != "" {
			fprintf(std.err, "warning: %s: %s%s\n", name, unknownEnvMessage, hints[i])
		}
	}
}

// loadSettings fills the flags that are not on the command line from the environment, or else from --config.
func loadSettings(cmd *cobra.Command, std stdio) error {
	file, err := readFile(cmd, std)
	if err != nil {
		return err
	}
	var first error
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if first == nil && !f.Changed && !slices.Contains(commandLineOnly, f.Name) {
			first = fillFlag(cmd.Flags(), f, std, file)
		}
	})
	return first
}

func fillFlag(flags *pflag.FlagSet, f *pflag.Flag, std stdio, file *settingsFile) error {
	for _, name := range []string{envName(f.Name), envAliases[f.Name]} {
		if text, ok := std.env(name); ok && name != "" {
			return setFlag(flags, f, text, name+" in the environment")
		}
	}
	if text, ok := file.values[f.Name]; ok {
		return setFlag(flags, f, text, fmt.Sprintf("key %s in %s", f.Name, file.path))
	}
	return nil
}

func setFlag(flags *pflag.FlagSet, f *pflag.Flag, text, from string) error {
	if err := f.Value.Set(text); err != nil {
		return usagef("%s: %v", from, err)
	}
	f.Changed = true
	return nil
}

// settingsFile is a parsed configuration file. values is keyed by flag name.
type settingsFile struct {
	path   string
	values map[string]string
}

// readFile reads the file named by --config or FLOE_CONFIG, if any. Every key must be a flag of some command.
func readFile(cmd *cobra.Command, std stdio) (*settingsFile, error) {
	path := cmd.Flag("config").Value.String()
	if path == "" {
		path, _ = std.env("FLOE_CONFIG")
	}
	if path == "" {
		return &settingsFile{}, nil
	}
	b, err := textfile.Read(path)
	if err != nil {
		return nil, usagef("--config: %v", err)
	}
	var raw map[string]any
	if err := toml.Unmarshal(textfile.Printable(b), &raw); err != nil {
		if bad, ok := errors.AsType[*toml.DecodeError](err); ok {
			line, _ := bad.Position()
			return nil, usagef("--config %s: line %d is not valid TOML (strings need quotes): %v", path, line, err)
		}
		return nil, usagef("--config %s: %v", path, err)
	}
	file := &settingsFile{path: path, values: map[string]string{}}
	known := flagNames(cmd.Root())
	for key, v := range raw {
		if !known[key] {
			return nil, usagef("--config %s: unknown key %q", path, key)
		}
		if file.values[key], err = tomlText(v); err != nil {
			return nil, usagef("--config %s: key %s: %v", path, key, err)
		}
		if strings.Contains(file.values[key], "\ufffd") && !strings.Contains(string(b), file.values[key]) {
			return nil, usagef("--config %s: key %s: the value has invalid UTF-8 or a control character", path, key)
		}
	}
	return file, nil
}

// flagNames returns the flags of cmd and its subcommands that a configuration file may set.
func flagNames(cmd *cobra.Command) map[string]bool {
	names := map[string]bool{}
	add := func(f *pflag.Flag) {
		if !slices.Contains(commandLineOnly, f.Name) {
			names[f.Name] = true
		}
	}
	cmd.Flags().VisitAll(add)
	for _, sub := range cmd.Commands() {
		maps.Copy(names, flagNames(sub))
	}
	return names
}

// tomlText converts a TOML value to a flag value. An array becomes a comma-separated list.
func tomlText(v any) (string, error) {
	switch v := v.(type) {
	case string:
		return v, nil
	case int64, bool:
		return fmt.Sprint(v), nil
	case []any:
		parts := make([]string, len(v))
		for i, p := range v {
			text, err := tomlText(p)
			if err != nil {
				return "", err
			}
			parts[i] = text
		}
		return strings.Join(parts, ","), nil
	}
	return "", fmt.Errorf("a %T is not a valid setting: use a string, an integer, a boolean or a list", v)
}
