package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/icebox"
	"floe/cmd/node/internal/server"
	"floe/transport/http/api"
	iceconfig "floe/transport/ice/config"
	"floe/transport/resolve"
	"floe/transport/textfile"
)

// IceBoxArgs rewrites an icebox command line to floe start --icebox, and Ice property arguments to --ice-property.
// With --daemon it starts the daemon instead, and returns an *command.ExitError once that is ready.
func IceBoxArgs(root *cobra.Command, args []string, std command.Process) ([]string, error) {
	files, _ := std.Env("ICE_CONFIG")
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
			return nil, command.Failure(err)
		}
		return nil, &command.ExitError{Code: api.ExitDone}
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
func loadIceConfig(ctx context.Context, std command.Process, c *command.Call, files string) (*iceconfig.Plan, error) {
	in := iceconfig.Input{Files: files, Decode: textfile.Normalize, LookUp: func(host string) ([]netip.Addr, error) {
		return resolve.IP(ctx, host)
	}}
	if files == "" && c.Text("icebox") == "true" {
		in.Files, _ = std.Env("ICE_CONFIG")
	}
	for _, p := range c.List("ice-property") {
		in.Args = append(in.Args, "--"+p)
		if !iceconfig.IsProperty("--" + p) {
			return nil, errors.New("--ice-property takes PREFIX.NAME=VALUE")
		}
	}
	switch {
	case in.Files != "" || len(in.Args) > 0:
		return iceconfig.Load(in)
	case c.Text("icebox") == "true":
		return nil, errors.New("no configuration: give --Ice.Config=FILE or set ICE_CONFIG")
	}
	return &iceconfig.Plan{}, nil
}

// planLaunches returns the nodes to run.
func planLaunches(c *command.Call, plan *iceconfig.Plan) (all []launch) {
	for _, l := range icebox.Launches(plan, c.Flags, NewStartFlags) {
		all = append(all, launch{l})
	}
	return all
}

// prepareProcess applies the plan's process settings. Files stay open until exit.
func prepareProcess(s *command.Session, plan *iceconfig.Plan) error {
	for w, e := range map[*io.Writer]*iceconfig.Entry{&s.Out: plan.Stdout, &s.Err: plan.Log} {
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
		s.Linef("%d", os.Getpid())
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

// IceBoxLaunches returns the nodes that run in place of icebox with the given configuration files.
func IceBoxLaunches(ctx context.Context, std command.Process, files string) ([]*icebox.Launch, error) {
	c := &command.Call{Flags: pflag.NewFlagSet("start", pflag.ContinueOnError)}
	startFlags(c.Flags)
	_ = c.Flags.Set("icebox", "true") // cannot fail
	plan, err := loadIceConfig(ctx, std, c, files)
	if err != nil {
		return nil, command.Usagef("--ice-config: %v", err)
	}
	return icebox.Launches(plan, c.Flags, NewStartFlags), nil
}

// useIceNode directs a command to the node that runs in place of icebox with the files of --ice-config. As with --config,
// the node's certificate files fill the flags that are not set.
func useIceNode(ctx context.Context, std command.Process, flags *pflag.FlagSet) error {
	files := flags.Lookup("ice-config").Value.String()
	launches, err := IceBoxLaunches(ctx, std, files)
	if err != nil {
		return err
	}
	address, tls, err := icebox.Find(launches, files)
	if errors.Is(err, icebox.ErrSeveral) {
		return command.Usagef("%v", err)
	}
	if err != nil {
		return err
	}

	for _, name := range []string{"tls-ca", "tls-cert", "tls-key"} {
		if path := tls[name]; path != "" && !flags.Changed(name) {
			if err := flags.Set(name, path); err != nil {
				return err
			}
		}
	}
	return flags.Lookup("addr").Value.Set(address)
}
