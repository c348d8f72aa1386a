package node

import (
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/security"
	"floe/transport/http/api"
	iceconfig "floe/transport/ice/config"
	"floe/transport/textfile"
)

const configCheckHelp = `Check a configuration without starting a node. The exit code is 1 if floe would not
start with it, or could not send to a subscriber that it imports.

For floe's own TOML file, report every unknown key and invalid value, the settings
that contradict each other, and a data directory, certificates and keys that cannot
be used. Warn about keys that have no effect on a node, and route files that would
not load. Run it as the node's user and in its working directory. Without FILE,
check the file of --config or FLOE_CONFIG.

An IceBox or IceStorm configuration is read as floe --Ice.Config=FILE would. Print a
verdict for each property (honoured, irrelevant, unsupported or refused) and the
flags that are still needed.

Properties (--NAME=VALUE) and the flags of floe start may follow the files.`

// ConfigCommands returns floe config and its subcommand.
func ConfigCommands() []*command.Spec {
	const example = "floe config check floe.toml\n" +
		"floe config check /etc/icestorm/config --IceStorm.TopicManager.Endpoints='tcp -p 9999'"
	return []*command.Spec{
		{Name: "config", Short: "check a configuration file of floe, IceBox or IceStorm", Example: example},
		{Name: "check", Parent: "config", Args: "[FILE...]", Max: -1, Local: true, HasJSON: true, OwnSettings: true, NodeFlags: true,
			Short: "check floe's TOML file, or print what floe does with each Ice property",
			Long:  configCheckHelp, Flags: hiddenStartFlags, Example: example, Run: runConfigCheck},
	}
}

func hiddenStartFlags(flags *pflag.FlagSet) {
	start := NewStartFlags()
	start.VisitAll(func(f *pflag.Flag) { f.Hidden = true })
	flags.AddFlagSet(start)
}

// configReport is the JSON output of floe config check.
type configReport struct {
	OK         bool               `json:"ok"`
	Properties []*iceconfig.Entry `json:"properties"`
	Needed     []string           `json:"needed"`
	// Undeliverable lists the receivers in IceStorm's database that floe could not send to.
	Undeliverable []string `json:"undeliverable,omitempty"`
	// Errors lists the faults of floe's own file.
	Errors []string `json:"errors,omitempty"`
	// Warnings lists the settings that a node would start with, but not use.
	Warnings []string `json:"warnings,omitempty"`
}

func runConfigCheck(ctx context.Context, s *command.Session, c *command.Call) error {
	path := configPath(c.Flags, s.Process)
	isOwn := func(path string) bool { return isOwnFile(s.Process, path) }
	switch {
	case len(c.Args) == 0 && path == "":
		return command.Usagef("`config check' needs a FILE")
	case len(c.Args) == 0:
		return checkOwnFile(ctx, s, c, path)
	case len(c.Args) == 1 && isOwn(c.Args[0]):
		return checkOwnFile(ctx, s, c, c.Args[0])
	case slices.ContainsFunc(c.Args, isOwn):
		return command.Usagef("floe reads only one TOML file; to check it together with Ice files, name it with --config")
	}
	if _, err := applySettings(c.Flags, s.Process); err != nil {
		return err
	}
	s.JSON = c.Bool("json")
	if !c.Flags.Changed("icebox") {
		_ = c.Flags.Set("icebox", "true") // cannot fail
	}
	plan, err := loadIceConfig(ctx, s.Process, c, strings.Join(c.Args, ","))
	if err != nil {
		return err
	}
	report := configReport{Properties: plan.Entries, Needed: []string{}, Warnings: ignoredKeyWarnings(c.Flags)}
	for _, l := range planLaunches(c, plan) {
		err := errors.Join(l.configure(s.Process), l.Config.CheckIceCertificates())
		if err == nil {
			err = l.Config.CheckFiles()
		}
		err = errors.Join(err, l.CheckData(ctx))
		report.Needed = append(report.Needed, errorLines(err)...)
		report.Undeliverable = append(report.Undeliverable, l.Undeliverable...)
	}
	report.OK = plan.Err() == nil && len(report.Needed) == 0
	return printVerdict(s, report)
}

// isOwnFile reports whether path is floe's TOML file rather than Ice's properties, judging by its keys and its name. It
// does not look into a pipe, which can be read only once.
func isOwnFile(std command.Process, path string) bool {
	own := strings.EqualFold(filepath.Ext(path), ".toml")
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return own
	}
	text, _ := textfile.Read(path) // the check reports the error
	known := flagsByName(std)
	for key := range keyLines(text) {
		if strings.HasPrefix(key, "Ice") && strings.Contains(key, ".") {
			return false
		}
		own = own || known[key] != nil
	}
	return own
}

// checkOwnFile checks floe's TOML file as floe start --config would read it.
func checkOwnFile(ctx context.Context, s *command.Session, c *command.Call, path string) error {
	file, err := readSettings(s.Process, path)
	if err != nil {
		return err
	}
	faults := slices.Concat(file.invalid, file.removeInvalidValues(s.Process), fillFlags(c.Flags, s.Process, file))
	s.JSON = c.Bool("json")
	report := configReport{Properties: []*iceconfig.Entry{}, Needed: []string{}, Warnings: file.ignoredByNode()}
	if len(faults) == 0 { // otherwise the missing settings would cause misleading errors
		plan, err := loadIceConfig(ctx, s.Process, c, c.Text("ice-config"))
		if faults = append(faults, err); err == nil {
			for _, l := range planLaunches(c, plan) {
				err := l.configure(s.Process)
				if err == nil {
					err = errors.Join(l.Config.CheckFiles(), l.Config.CheckOverlaps(), l.checkJoinToken())
					report.Warnings = append(report.Warnings, errorLines(l.Config.CheckRouteFiles())...)
				}
				faults = append(faults, err, l.CheckData(ctx))
				report.Undeliverable = append(report.Undeliverable, l.Undeliverable...)
			}
			faults = append(faults, plan.Err())
			report.Properties = append(report.Properties, plan.Entries...)
		}
	}
	report.Errors = errorLines(errors.Join(faults...))
	report.OK = len(report.Errors) == 0
	return printVerdict(s, report)
}

// removeInvalidValues removes and reports the values that floe start refuses, or for other keys every command. It does
// so even if a flag or the environment would override them.
func (f *settingsFile) removeInvalidValues(std command.Process) (errs []error) {
	known, start := flagsByName(std), NewStartFlags()
	for _, key := range slices.Sorted(maps.Keys(f.values)) {
		definitions := known[key]
		if flag := start.Lookup(key); flag != nil {
			definitions = []*pflag.Flag{flag}
		}
		var err error
		for _, flag := range definitions {
			if err = setFlag(flag, f.values[key], f.place(key)); err == nil {
				break
			}
		}
		if err != nil {
			errs = append(errs, err)
			delete(f.values, key)
		}
	}
	return errs
}

func errorLines(err error) []string {
	if err == nil {
		return nil
	}
	return strings.Split(err.Error(), "\n")
}

// printVerdict prints a report, and sets the exit code if floe would not start.
func printVerdict(s *command.Session, r configReport) error {
	starts := r.OK
	r.OK = starts && len(r.Undeliverable) == 0
	if err := s.Print(r, func() { printReport(s, r, starts) }); err != nil || r.OK {
		return err
	}
	return &command.ExitError{Code: api.ExitRefused}
}

func printReport(s *command.Session, r configReport, starts bool) {
	for _, e := range r.Properties {
		verdict := string(e.Verdict)
		if e.Warn && (e.Verdict == iceconfig.Honoured || e.Verdict == iceconfig.Irrelevant) {
			verdict += " (warning)"
		}
		s.Linef("%s: %s: %s: %s", e.Where(), e.Name, verdict, e.Reason)
	}
	s.PrintEach("%s", r.Errors)
	s.PrintEach("warning: %s", r.Warnings)
	s.PrintEach("needed: %s", r.Needed)
	if strings.Contains(strings.Join(r.Needed, " "), "--") {
		s.Linef("%s", propertyHint)
	}
	s.PrintEach("undeliverable: %s", r.Undeliverable)
	if r.OK {
		s.Linef("floe can start with this configuration")
	} else if starts {
		s.Linef("floe would not deliver to every receiver with this configuration")
	} else {
		s.Linef("floe would not start with this configuration")
	}
}

// checkJoinToken returns an error if a new node cannot read its join token. A node that has joined no longer reads it.
func (l launch) checkJoinToken() (err error) {
	if !l.HasState() {
		_, err = security.JoinToken(l.Flags)
	}
	return err
}
