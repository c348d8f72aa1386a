package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/server"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

func settingCommands() []*command {
	return []*command{
		{name: "settings", args: "[ID] [NAME VALUE]", max: 3, hasJSON: true, singleNode: true, shell: true,
			short: "list or change the runtime settings of a node",
			long: `List the runtime settings of the node ID, or else of the node at --addr, or change
one: log-level (trace, debug, info, warn, error), queue-events, queue-bytes,
queue-policy, snapshot-threshold, stop-wait. A change lasts until the node stops.
If --addr has several nodes, the list covers them all, and each line starts with the
address.`,
			example: "floe settings\nfloe settings n1 log-level debug",
			choices: settingWords,
			run:     runSettings},
	}
}

// settingWords completes the name of a runtime setting, or its value if it has fixed choices.
func settingWords(args []string) []string {
	if len(args) > 0 && !slices.Contains(runtimeSettings, args[0]) {
		args = args[1:] // a node id
	}
	if len(args) == 0 {
		return runtimeSettings
	}
	for _, s := range startSettings(new(server.Config)) {
		if choices := choicesOf(s.value); s.name == args[0] && len(args) == 1 &&
			slices.Contains(runtimeSettings, s.name) && len(choices) > 1 {
			return choices
		}
	}
	return nil
}

func runSettings(ctx context.Context, s *session, c *call) error {
	id, change := c.args[:len(c.args)%2], c.args[len(c.args)%2:]
	if n := len(c.args); n > 0 && n < 3 && slices.Contains(runtimeSettings, c.args[n-1]) &&
		(n == 1 || !slices.Contains(runtimeSettings, c.args[0])) { // a name without its value
		return usagef("`settings' takes either NAME VALUE or no arguments, after an optional node id")
	}
	switch {
	case len(id) > 0, len(change) > 0 && !s.shell: // without an id, the shell uses the first node that responds
		if err := s.selectNode(ctx, "settings", id); err != nil {
			return err
		}
	case len(s.config.Addresses) > 1 && !s.shell:
		return listSettingsOfEach(ctx, s)
	}
	if len(change) > 0 {
		set := api.Setting{Name: change[0], Value: change[1]}
		if err := s.client.Set(ctx, set); err != nil {
			return err
		}
		return s.print(set, func() { s.linef("%s is %s until the node stops", set.Name, set.Value) })
	}
	all, err := s.client.Settings(ctx)
	if err != nil {
		return err
	}
	return s.print(all, func() {
		for _, one := range all {
			s.linef("%s %s", one.Name, one.Value)
		}
	})
}

// listSettingsOfEach prints the settings of the nodes in --addr that respond, and returns the errors of the others.
func listSettingsOfEach(ctx context.Context, s *session) error {
	type nodeSetting struct {
		Address string `json:"address"`
		api.Setting
	}
	lists, failed := askEach(s, func(node *client.Client) ([]api.Setting, error) { return node.Settings(ctx) })
	all := []nodeSetting{}
	for i, settings := range lists {
		for _, one := range settings {
			all = append(all, nodeSetting{s.config.Addresses[i], one})
		}
	}
	return cmp.Or(s.print(all, func() {
		for _, one := range all {
			s.linef("%s %s %s", one.Address, one.Name, one.Value)
		}
	}), failed)
}

// runtimeSettings lists the flags that can be changed while a node runs.
var runtimeSettings = []string{
	"log-level", "queue-events", "queue-bytes", "queue-policy", "snapshot-threshold", "stop-wait",
}

// liveSettings lists and changes the flags of a running node.
type liveSettings struct {
	mu    sync.Mutex
	flags *pflag.FlagSet
	node  *server.Node
}

// List returns the settings with their values.
func (l *liveSettings) List() (all []api.Setting) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, name := range runtimeSettings {
		all = append(all, api.Setting{Name: name, Value: l.flags.Lookup(name).Value.String()})
	}
	return all
}

// Set changes one setting and applies it to the node.
func (l *liveSettings) Set(s api.Setting) error {
	if err := l.apply(s); err != nil {
		return err
	}
	l.node.Log().Info("setting changed until the node stops", "setting", s.Name, "value", s.Value)
	return nil
}

func (l *liveSettings) apply(s api.Setting) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !slices.Contains(runtimeSettings, s.Name) {
		return fmt.Errorf("%q is not one of the settings that can be changed while a node runs: %s%s",
			s.Name, strings.Join(runtimeSettings, ", "), didYouMean(s.Name, slices.Values(runtimeSettings)))
	}
	err := l.flags.Lookup(s.Name).Value.Set(s.Value)
	if err == nil {
		err = l.node.Reconfigure(configOf(l.flags))
	}
	if err != nil {
		return fmt.Errorf("%s: %w", s.Name, err)
	}
	return nil
}
