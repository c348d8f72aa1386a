package cli

import (
	"context"
	"errors"
	"os"
	"strings"
	"syscall"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/pflag"

	"floe/transport/http/api"
	iceconfig "floe/transport/ice/config"
)

const configCheckHelp = `Read an IceBox or IceStorm configuration as floe --Ice.Config=FILE would, without
starting a node. Print a verdict for each property (honoured, irrelevant,
unsupported or refused) and the flags that are still needed. The exit code is 1 if
floe would not start.

Properties (--NAME=VALUE) and the flags of floe start may follow the files.`

func configCommands() []*command {
	const example = "floe config check /etc/icestorm/config --IceStorm.TopicManager.Endpoints='tcp -p 9999'"
	return []*command{
		{name: "config", short: "check an IceBox or IceStorm configuration", example: example},
		{name: "check", parent: "config", args: "FILE...", min: 1, max: -1, local: true, hasJSON: true,
			short: "print what floe does with each property of an Ice configuration",
			long:  configCheckHelp, flags: hiddenStartFlags, example: example, run: runConfigCheck},
	}
}

func hiddenStartFlags(flags *pflag.FlagSet) {
	start := pflag.NewFlagSet("start", pflag.ContinueOnError)
	startFlags(start)
	start.VisitAll(func(f *pflag.Flag) { f.Hidden = true })
	flags.AddFlagSet(start)
}

// configReport is the JSON output of floe config check.
type configReport struct {
	OK         bool               `json:"ok"`
	Properties []*iceconfig.Entry `json:"properties"`
	Needed     []string           `json:"needed"`
}

func runConfigCheck(ctx context.Context, s *session, c *call) error {
	if !c.flags.Changed("icebox") {
		_ = c.flags.Set("icebox", "true") // cannot fail
	}
	plan, err := loadIceConfig(ctx, s.stdio, c, strings.Join(c.args, ","))
	if err != nil {
		return err
	}
	report := configReport{Properties: plan.Entries, Needed: []string{}}
	for _, l := range planLaunches(c, plan) {
		if err := errors.Join(l.configure(s.stdio), l.config.CheckIceCertificates(), l.checkData(ctx)); err != nil {
			report.Needed = append(report.Needed, strings.Split(err.Error(), "\n")...)
		}
	}
	report.OK = plan.Err() == nil && len(report.Needed) == 0
	if err := s.print(report, func() { s.printReport(report) }); err != nil || report.OK {
		return err
	}
	return &exitError{api.ExitRefused}
}

func (s *session) printReport(r configReport) {
	for _, e := range r.Properties {
		verdict := string(e.Verdict)
		if e.Warn && (e.Verdict == iceconfig.Honoured || e.Verdict == iceconfig.Irrelevant) {
			verdict += " (warning)"
		}
		s.linef("%s: %s: %s: %s", e.Where(), e.Name, verdict, e.Reason)
	}
	s.printEach("needed: %s", r.Needed)
	if len(r.Needed) > 0 {
		s.linef("%s", propertyHint)
	}
	if r.OK {
		s.linef("floe can start with this configuration")
	} else {
		s.linef("floe would not start with this configuration")
	}
}

// checkData returns an error if the data directory cannot be created or the IceStorm database cannot be imported.
func (l *launch) checkData(ctx context.Context) (err error) {
	if _, err := os.Stat(l.config.DataDir); errors.Is(err, syscall.ENOTDIR) && l.service.Transient == nil {
		return err
	}
	if l.config.IceImport != nil && !l.hasState() {
		_, err = l.readDatabase(ctx, hclog.NewNullLogger())
	}
	return err
}
