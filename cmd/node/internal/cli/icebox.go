package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"

	"floe/cmd/node/internal/server"
	"floe/cmd/node/internal/textfile"
	"floe/transport/http/api"
	iceconfig "floe/transport/ice/config"
)

// iceBoxArgs rewrites an icebox command line to floe start --icebox, and Ice property arguments to --ice-property.
// With --daemon it starts the daemon instead, and returns an *exitError once that is ready.
func iceBoxArgs(root *cobra.Command, args []string, std stdio) ([]string, error) {
	files, _ := std.env("ICE_CONFIG")
	rewritten := propertyFlags(args)
	hasAny := func(words ...string) bool {
		return slices.ContainsFunc(args, func(a string) bool { return slices.Contains(words, a) })
	}
	cmd, _, _ := root.Find(rewritten) // an unknown command is reported later
	switch {
	case cmd != root && cmd.Flags().Lookup("ice-property") != nil:
		return rewritten, nil
	case cmd != root && cmd.Flags().Lookup("ice-config") != nil:
		return iceConfigFlags(args), nil
	case cmd != root, len(args) > 0 && !strings.HasPrefix(args[0], "-"):
		return args, nil
	case slices.Equal(args, rewritten) && (files == "" || hasAny("-h", "--help", "-v", "--version")):
		return args, nil
	}
	daemon, rest, err := cutDaemonOptions(args)
	switch {
	case err != nil:
		return nil, err
	case daemon.detach:
		if err := daemon.start(rest, std); err != nil {
			return nil, failure{err}
		}
		return nil, &exitError{api.ExitDone}
	}
	return append([]string{"start", "--icebox"}, propertyFlags(rest)...), nil
}

// propertyFlags rewrites the Ice properties among args to --ice-property.
func propertyFlags(args []string) []string {
	rewritten := slices.Clone(args)
	for i, arg := range args {
		if iceconfig.IsProperty(arg) {
			rewritten[i] = "--ice-property=" + arg[2:]
		}
	}
	return rewritten
}

// iceConfigFlags rewrites --Ice.Config=FILE among a client command's args to --ice-config.
func iceConfigFlags(args []string) []string {
	rewritten := slices.Clone(args)
	for i := 0; i < len(args) && args[i] != "--"; i++ {
		if files, is := strings.CutPrefix(args[i], "--Ice.Config="); is {
			rewritten[i] = "--ice-config=" + files
		}
	}
	return rewritten
}

// loadIceConfig reads the Ice configuration of a call. If there is none, the plan is empty.
func loadIceConfig(ctx context.Context, std stdio, c *call, files string) (*iceconfig.Plan, error) {
	in := iceconfig.Input{Files: files, Decode: textfile.Normalize, LookUp: func(host string) ([]netip.Addr, error) {
		return net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	}}
	if files == "" && c.text("icebox") == "true" {
		in.Files, _ = std.env("ICE_CONFIG")
	}
	for _, p := range c.list("ice-property") {
		in.Args = append(in.Args, "--"+p)
		if !iceconfig.IsProperty("--" + p) {
			return nil, errors.New("--ice-property takes PREFIX.NAME=VALUE")
		}
	}
	switch {
	case in.Files != "" || len(in.Args) > 0:
		return iceconfig.Load(in)
	case c.text("icebox") == "true":
		return nil, errors.New("no configuration: give --Ice.Config=FILE or set ICE_CONFIG")
	}
	return &iceconfig.Plan{}, nil
}

// planLaunches returns the nodes to run. It updates the verdicts of the plan's entries that flags override.
func planLaunches(c *call, plan *iceconfig.Plan) []*launch {
	if len(plan.Services) == 0 {
		return []*launch{{flags: c.flags}}
	}
	icebox := c.text("icebox") == "true"
	if !icebox {
		limitToOneNode(plan)
	}
	for _, e := range plan.Others {
		e.Mark(iceconfig.Refused,
			"floe runs only IceStorm; move this service to another IceBox, or leave it out with --%s=", e.Name)
	}
	var all []*launch
	for _, service := range plan.Services {
		all = append(all, newLaunch(c.flags, service, icebox))
	}
	if a := plan.Admin; a != nil && all[0].moved && !icebox {
		for _, e := range []*iceconfig.Entry{a.Object.From, a.Manager.From} {
			e.Mark(iceconfig.Unsupported,
				"not opened: flags replace the service's endpoints, so IceBox may still be running")
		}
		plan.Admin = nil
	}
	all[0].admin = plan.Admin
	olderData := slices.ContainsFunc(all, (*launch).hasOlderData)
	for _, l := range all {
		l.planAddresses(olderData)
	}
	return all
}

// limitToOneNode reduces the plan to its first IceStorm service, and drops the settings that need --icebox.
func limitToOneNode(plan *iceconfig.Plan) {
	for _, e := range plan.Others {
		e.Mark(iceconfig.Unsupported, "floe runs only IceStorm; this service is not started")
	}
	for _, s := range plan.Services[1:] {
		s.From.Mark(iceconfig.Unsupported,
			"service %s is not started; floe --Ice.Config=FILE runs every IceStorm service", s.Name)
	}
	for _, e := range []*iceconfig.Entry{plan.Stdout, plan.Log} {
		e.Mark(iceconfig.Unsupported, "applies only to floe --Ice.Config=FILE")
	}
	plan.Services, plan.Others, plan.Stdout, plan.Log, plan.IgnoreHangup = plan.Services[:1], nil, nil, nil, false
}

// prepareProcess applies the plan's process settings. Files stay open until exit.
func (s *session) prepareProcess(plan *iceconfig.Plan) error {
	if plan.IgnoreHangup {
		signal.Ignore(syscall.SIGHUP)
	}
	for w, e := range map[*io.Writer]*iceconfig.Entry{&s.out: plan.Stdout, &s.err: plan.Log} {
		if e == nil {
			continue
		}
		f, err := os.OpenFile(e.Value, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
		if err != nil {
			return fmt.Errorf("%s: %w", e.Name, err)
		}
		*w = f
	}
	if plan.PrintPID {
		s.linef("%d", os.Getpid())
	}
	return nil
}

// propertyHint is for users who cannot change the command line, only the Ice configuration.
const propertyHint = "a property can set any flag: Floe.AllowFrom=10.0.0.0/8 is --allow-from 10.0.0.0/8"

func withPropertyHint(err error, plan *iceconfig.Plan) error {
	if len(plan.Services) > 0 && errors.As(err, new(server.ConfigError)) {
		return fmt.Errorf("%w; %s", err, propertyHint)
	}
	return err
}

func logVerdicts(log hclog.Logger, plan *iceconfig.Plan) {
	for _, e := range plan.Entries {
		level := hclog.Debug
		if e.Warn {
			level = hclog.Warn
		} else if e.Verdict == iceconfig.Irrelevant {
			level = hclog.Info
		}
		log.Log(level, "Ice configuration: "+e.Reason, "property", e.Name, "file", e.File, "line", e.Line, "verdict",
			string(e.Verdict))
	}
}
