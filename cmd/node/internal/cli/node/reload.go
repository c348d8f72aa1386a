package node

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/flagvalue"
	"floe/cmd/node/internal/icebox"
	"floe/cmd/node/internal/server"
	"floe/transport/http/api"
	iceconfig "floe/transport/ice/config"
)

// commandLineValues is the annotation that holds what the command line gave a flag.
const commandLineValues = "command-line"

// recordCommandLine must be called before other sources fill the flags.
func recordCommandLine(flags *pflag.FlagSet) {
	flags.Visit(func(f *pflag.Flag) {
		values := []string{f.Value.String()}
		if l, ok := f.Value.(*flagvalue.Repeated); ok {
			values = l.Items
		}
		_ = flags.SetAnnotation(f.Name, commandLineValues, values) // the flag exists
	})
}

// configuration is what the command line, the environment and the files say at one time.
type configuration struct {
	// fixed holds the flags and Ice properties that only a start applies.
	fixed map[string]string
	// runtime holds the runtime settings of each launch.
	runtime [][]api.Setting
	// nodes holds the Config of each launch, without secrets and hooks.
	nodes []server.Config
}

func configurationOf(flags *pflag.FlagSet, plan *iceconfig.Plan, launches []launch) configuration {
	c := configuration{fixed: map[string]string{}}
	NewStartFlags().VisitAll(func(f *pflag.Flag) {
		if !slices.Contains(runtimeSettings, f.Name) {
			c.fixed[f.Name] = flags.Lookup(f.Name).Value.String()
		}
	})
	for _, e := range plan.Entries {
		c.fixed[e.Name] += e.Value + "\n" // several services may set it
	}
	for _, service := range plan.Services {
		for _, f := range service.Flags {
			if slices.ContainsFunc(runtimeSettings, func(name string) bool { return icebox.SetsFlag(f, name) }) {
				delete(c.fixed, f.From.Name)
			}
		}
	}
	for _, l := range launches {
		c.runtime = append(c.runtime, (&liveSettings{flags: l.Flags}).List())

		node := ConfigOf(l.Flags)
		l.Complete(&node)
		c.nodes = append(c.nodes, node)
	}
	return c
}

// problemOf returns the status problem of a node that runs with inForce once a reload has found c, or "".
func (c configuration) problemOf(inForce server.Config) string {
	for _, next := range c.nodes {
		if next.IceService.Name == inForce.IceService.Name {
			return inForce.CheckReload(next)
		}
	}
	return "the reloaded configuration lacks the service that this node still runs; " + server.ReloadRemedy
}

func changedKeys(before, after map[string]string) []string {
	all := maps.Clone(before)
	maps.Copy(all, after)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(key string) bool { return before[key] == after[key] })
}

// reloader applies changes of the configuration files to the running nodes. Each node reloads its certificates itself.
type reloader struct {
	std      command.Process
	given    *pflag.FlagSet
	iceFiles []string
	launches []launch
	inForce  configuration

	mu       sync.Mutex
	settings map[*icebox.Launch]*liveSettings // of the latest node of each launch
	// problems is by launch. It outlasts a node, because IceBox's service manager restarts one with its old Config.
	problems []string
}

// newReloader also gives each launch's Config its ReloadProblem.
func newReloader(std command.Process, given *pflag.FlagSet, plan *iceconfig.Plan, launches []launch) *reloader {
	r := &reloader{
		std: std, given: given, iceFiles: strings.Split(plan.Files, ","), launches: launches,
		inForce: configurationOf(given, plan, launches), settings: map[*icebox.Launch]*liveSettings{},
		problems: make([]string, len(launches)),
	}

	for i, l := range launches {
		l.Config.ReloadProblem = func() string {
			r.mu.Lock()
			defer r.mu.Unlock()
			return r.problems[i]
		}
	}
	return r
}

func (r *reloader) attach(l *icebox.Launch, settings *liveSettings) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.settings[l] = settings
}

// run reloads at each signal until ctx is done. All launches must be attached.
func (r *reloader) run(ctx context.Context, log hclog.Logger, hangups <-chan os.Signal) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-hangups:
			r.reload(ctx, log)
		}
	}
}

func (r *reloader) reload(ctx context.Context, log hclog.Logger) {
	log.Info("received SIGHUP: reloading the configuration and the certificates")
	next, err := r.read(ctx)
	if err != nil {
		log.Error("cannot reload the configuration; no setting has changed", "error", err)
		if !errors.Is(err, errNotRegular) { // a restart may get a new pipe
			r.recordProblems(func(server.Config) string { return server.CannotStart(err) })
		}
		return
	}

	r.recordProblems(next.problemOf)
	if len(next.runtime) == len(r.launches) { // a new or removed service needs a restart
		r.apply(log, next)
	}
	if keys := changedKeys(r.inForce.fixed, next.fixed); len(keys) > 0 {
		log.Warn("changed settings need a restart", "keys", strings.Join(keys, ",")) // the values may be secret
	}
}

func (r *reloader) recordProblems(problemOf func(inForce server.Config) string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, inForce := range r.inForce.nodes {
		r.problems[i] = problemOf(inForce)
	}
}

func (r *reloader) apply(log hclog.Logger, next configuration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, l := range r.launches {
		for j, s := range next.runtime[i] {
			if s == r.inForce.runtime[i][j] {
				continue
			}
			if err := r.settings[l.Launch].apply(s); err != nil {
				log.Error("cannot reload a setting", "error", err)
				continue
			}
			r.inForce.runtime[i][j] = s
			log.Info("setting reloaded", "setting", s.Name, "value", s.Value)
		}
	}
}

var errNotRegular = errors.New("not a regular file")

// read returns the configuration that a restart would find.
func (r *reloader) read(ctx context.Context) (configuration, error) {
	path := configPath(r.given, r.std)
	for _, name := range append([]string{path}, r.iceFiles...) {
		if info, err := os.Stat(name); err == nil && !info.Mode().IsRegular() { // a pipe would block, or appear empty
			return configuration{}, fmt.Errorf("%s is %w", name, errNotRegular)
		}
	}
	file, err := readSettings(r.std, path)
	if err != nil {
		return configuration{}, err
	}
	c := &command.Call{Flags: r.commandLine()}
	if err := errors.Join(slices.Concat(file.invalid, fillFlags(c.Flags, r.std, file))...); err != nil {
		return configuration{}, err
	}
	plan, err := loadIceConfig(ctx, r.std, c, c.Text("ice-config"))
	if err != nil {
		return configuration{}, err
	}
	launches := planLaunches(c, plan)
	return configurationOf(c.Flags, plan, launches), plan.Err()
}

// commandLine returns new flags that hold only the values of the command line.
func (r *reloader) commandLine() *pflag.FlagSet {
	flags := NewStartFlags()
	flags.VisitAll(func(f *pflag.Flag) {
		for _, text := range r.given.Lookup(f.Name).Annotations[commandLineValues] {
			_ = f.Value.Set(text) // fails only for the empty text of --insecure=false, which is the default
			f.Changed = true
		}
	})
	return flags
}
