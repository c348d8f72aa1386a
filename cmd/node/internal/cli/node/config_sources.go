package node

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/cmd/node/internal/cli/flagvalue"
	"floe/routing"
	"floe/transport/textfile"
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

// testEnv matches the variables of floe's own test scripts.
var testEnv = regexp.MustCompile(`^FLOE_(SOAK|TEST)(_|$)`)

// unknownEnv returns the FLOE_ variables in the environment that no command uses. hints[i] suggests a similar known variable
// for names[i], or is empty.
func unknownEnv(std command.Process) (names, hints []string) {
	known := map[string]bool{} // without the common prefix, which would make all names look similar
	addKnown := func(name string) { known[strings.TrimPrefix(name, envPrefix)] = true }
	for _, name := range envOnly {
		addKnown(name)
	}
	for name := range flagsByName(std) {
		addKnown(envName(name))
	}
	for _, name := range envAliases {
		addKnown(name)
	}
	for _, variable := range slices.Sorted(slices.Values(std.Environ)) {
		name, _, _ := strings.Cut(variable, "=")
		word, is := strings.CutPrefix(name, envPrefix)
		if !is || known[word] || kubernetesEnv.MatchString(name) || testEnv.MatchString(name) {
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

// WarnUnknownEnv warns only about likely typos. Other unknown variables may be meant for scripts that wrap floe.
func WarnUnknownEnv(std command.Process) {
	names, hints := unknownEnv(std)
	for i, name := range names {
		if hints[i] != "" {
			console.Fprintf(std.Err, "warning: %s: %s%s\n", name, unknownEnvMessage, hints[i])
		}
	}
}

// LoadSettings applies the environment and --config to a command. If it contacts a node and has no address, the node's
// own configuration supplies one: its TOML file, or its Ice configuration if it runs in place of icebox.
func LoadSettings(cmd *cobra.Command, std command.Process) error {
	flags := cmd.Flags()
	addr, iceOnCommandLine := flags.Lookup("addr"), flags.Changed("ice-config")
	if iceOnCommandLine && flags.Changed("addr") {
		return command.Usagef("--addr and --ice-config both name a node; give only one")
	}
	if command.UsesDataDir(flags) && flags.Changed("addr") {
		return command.Usagef("--addr and --data both name a node; give only one")
	}
	file, err := applySettings(flags, std)
	if err == nil {
		err = applyGuards(cmd, std, file)
	}
	switch {
	case err != nil, addr == nil, command.UsesDataDir(flags), addr.Changed && !iceOnCommandLine:
		return err
	case iceOnCommandLine, flags.Changed("ice-config") && replacesIceBox(std, file):
		return useIceNode(cmd.Context(), std, flags)
	}
	return useNodeAddress(addr, std, file)
}

// applySettings fills the flags that are not on the command line from the environment, or else from --config.
func applySettings(flags *pflag.FlagSet, std command.Process) (*settingsFile, error) {
	file, err := readSettings(std, configPath(flags, std))
	if err != nil {
		return nil, command.Usagef("--config: %v", err)
	}
	if len(file.invalid) > 0 {
		return nil, command.Usagef("--config %v", errors.Join(file.invalid...))
	}
	if flags.Lookup("bootstrap-expect") != nil { // the flags of a node
		_ = flags.SetAnnotation("config", ignoredKeys, file.ignoredByNode())
		recordCommandLine(flags)
	}
	return file, errors.Join(fillFlags(flags, std, file)...)
}

// AddConfigFlag adds --config, which every command has.
func AddConfigFlag(flags *pflag.FlagSet) {
	flags.Var(flagvalue.Text(""), "config", "TOML `FILE` with settings")
}

// configPath returns the file named by --config or FLOE_CONFIG, or "".
func configPath(flags *pflag.FlagSet, std command.Process) string {
	if f := flags.Lookup("config"); f != nil && f.Changed {
		return f.Value.String()
	}
	path, _ := std.Env("FLOE_CONFIG")
	return path
}

// fillFlags sets the flags that are not set yet, and returns a usage error for each invalid value.
func fillFlags(flags *pflag.FlagSet, std command.Process, file *settingsFile) (errs []error) {
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Changed || slices.Contains(commandLineOnly, f.Name) || f.Annotations[flagvalue.NotInherited] != nil {
			return
		}
		if err := fillFlag(f, std, file); err != nil {
			errs = append(errs, err)
		}
	})
	flags.VisitAll(func(f *pflag.Flag) {
		if err := expandHome(f, std); err != nil {
			errs = append(errs, err)
		}
	})
	return errs
}

func fillFlag(f *pflag.Flag, std command.Process, file *settingsFile) error {
	text, from := lookupSetting(f.Name, std, file)
	if from == "" {
		return nil
	}
	return setFlag(f, text, from)
}

// lookupSetting returns a flag's value in the environment or else in the file, and names that place. from is "" if
// neither has a value.
func lookupSetting(flag string, std command.Process, file *settingsFile) (text, from string) {
	for _, name := range []string{envName(flag), envAliases[flag]} {
		if text, ok := std.Env(name); ok && name != "" {
			return text, name + " in the environment"
		}
	}
	if text, ok := file.values[flag]; ok {
		return text, file.place(flag)
	}
	return "", ""
}

func setFlag(f *pflag.Flag, text, from string) error {
	if err := f.Value.Set(text); err != nil {
		return command.Usagef("%s: %v", from, err)
	}
	f.Changed = true
	return nil
}

// settingsFile is a parsed configuration file.
type settingsFile struct {
	path string
	// values is keyed by flag name, and lines has the line on which each key is set.
	values map[string]string
	lines  map[string]int
	// arrays has the items of the keys that are arrays, including the empty ones.
	arrays map[string][]any
	// invalid reports a syntax error, or else each key that is not a flag or has a value that no flag can take.
	invalid []error
}

// place names a key for an error message.
func (f *settingsFile) place(key string) string {
	return fmt.Sprintf("key %s in %s", key, f.position(key))
}

func (f *settingsFile) position(key string) string {
	if line := f.lines[key]; line > 0 {
		return fmt.Sprintf("%s:%d", f.path, line)
	}
	return f.path
}

// readSettings reads a configuration file. If path is empty, the result has no keys.
func readSettings(std command.Process, path string) (*settingsFile, error) {
	if path == "" {
		return &settingsFile{}, nil
	}
	b, err := textfile.Read(path)
	if err != nil {
		return nil, err
	}
	return parseSettings(std, path, b), nil
}

// parseSettings parses a configuration file. Every key must be a flag of some command.
func parseSettings(std command.Process, path string, b []byte) *settingsFile {
	file := &settingsFile{path: path, values: map[string]string{}, arrays: map[string][]any{}, lines: keyLines(b)}
	var raw map[string]any
	if err := toml.Unmarshal(textfile.Printable(b), &raw); err != nil {
		if bad, ok := errors.AsType[*toml.DecodeError](err); ok {
			line, _ := bad.Position()
			err = fmt.Errorf("line %d is not valid TOML (strings need quotes): %w", line, err)
		}
		file.invalid = []error{fmt.Errorf("%s: %w", path, err)}
		return file
	}
	known := flagsByName(std)
	byLine := func(a, b string) int { return cmp.Or(file.lines[a]-file.lines[b], cmp.Compare(a, b)) }
	for _, key := range slices.SortedFunc(maps.Keys(raw), byLine) {
		text, err := tomlText(raw[key])
		items, isList := raw[key].([]any)
		if isList {
			file.arrays[key] = items
		}
		switch {
		case known[key] == nil:
			err = fmt.Errorf("unknown key %q%s", key, keyHint(key, raw[key], maps.Keys(known)))
		case err != nil:
			err = fmt.Errorf("key %s: %w", key, err)
		case strings.Contains(text, "\ufffd") && !strings.Contains(string(b), text):
			err = fmt.Errorf("key %s: the value has invalid UTF-8 or a control character", key)
		case !isList || len(items) > 0: // an empty list leaves the default
			file.values[key] = text
		}
		if err != nil {
			file.invalid = append(file.invalid, fmt.Errorf("%s: %w", file.position(key), err))
		}
	}
	return file
}

// keyHint returns advice for an unknown key with the value v.
func keyHint(key string, v any, known iter.Seq[string]) string {
	if _, isTable := v.(map[string]any); isTable {
		return "; the file has no tables: each key is the full name of a flag"
	}
	if key == "port" || key == "ports" {
		return `; each listener has its own key, such as http = ":7480", and port-offset moves them all`
	}
	return command.DidYouMean(strings.ReplaceAll(key, "_", "-"), known)
}

// keyLine matches a line that sets a key or starts a table, in TOML or in Ice's properties.
var keyLine = regexp.MustCompile(`^\s*(?:["']?([\w.-]+)["']?\s*=|\[([\w-]+))`)

// keyLines returns the first line on which each key appears. It also works on text that is not valid TOML.
func keyLines(text []byte) map[string]int {
	lines := map[string]int{}
	for i, line := range strings.Split(string(text), "\n") {
		if m := keyLine.FindStringSubmatch(line); m != nil && lines[m[1]+m[2]] == 0 {
			lines[m[1]+m[2]] = i + 1
		}
	}
	return lines
}

// flagsByName returns fresh definitions of the flags that a configuration file may set. Commands may define the same
// name differently.
func flagsByName(std command.Process) map[string][]*pflag.Flag {
	all := map[string][]*pflag.Flag{}
	for _, c := range std.Commands() {
		flags := pflag.NewFlagSet(c.Name, pflag.ContinueOnError)
		c.AddFlags(flags, true)
		flags.VisitAll(func(f *pflag.Flag) { all[f.Name] = append(all[f.Name], f) })
	}
	return all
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
