package node

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/flagvalue"
	"floe/cmd/node/internal/server"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

// SettingCommands returns floe settings.
func SettingCommands() []*command.Spec {
	return []*command.Spec{
		{Name: "settings", Args: "[ID] [NAME VALUE]", Max: 3, HasJSON: true, SingleNode: true, Shell: true,
			Short: "list or change the runtime settings of a node",
			Long: `List the runtime settings of the node ID, or else of the node at --addr, or change
one: log-level (trace, debug, info, warn, error), queue-events, queue-bytes,
queue-policy, snapshot-threshold, stop-wait. A change lasts until the node stops.
If --addr has several nodes, the list covers them all, and each line starts with the
address.`,
			Example: "floe settings\nfloe settings n1 log-level debug",
			Choices: settingWords,
			Run:     runSettings},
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
		if choices := flagvalue.ChoicesOf(s.value); s.name == args[0] && len(args) == 1 &&
			slices.Contains(runtimeSettings, s.name) && len(choices) > 1 {
			return choices
		}
	}
	return nil
}

func runSettings(ctx context.Context, s *command.Session, c *command.Call) error {
	id, change := c.Args[:len(c.Args)%2], c.Args[len(c.Args)%2:]
	if n := len(c.Args); n > 0 && n < 3 && slices.Contains(runtimeSettings, c.Args[n-1]) &&
		(n == 1 || !slices.Contains(runtimeSettings, c.Args[0])) { // a name without its value
		return command.Usagef("`settings' takes either NAME VALUE or no arguments, after an optional node id")
	}
	switch {
	case len(id) > 0, len(change) > 0 && !s.Shell: // without an id, the shell uses the first node that responds
		if err := s.SelectNode(ctx, "settings", id); err != nil {
			return err
		}
	case len(s.Config.Addresses) > 1 && !s.Shell:
		return listSettingsOfEach(ctx, s)
	}
	if len(change) > 0 {
		set := api.Setting{Name: change[0], Value: change[1]}
		if err := s.Client.Set(ctx, set); err != nil {
			return err
		}
		return s.Print(set, func() { s.Linef("%s is %s until the node stops", set.Name, set.Value) })
	}
	all, err := s.Client.Settings(ctx)
	if err != nil {
		return err
	}
	return s.Print(all, func() {
		for _, one := range all {
			s.Linef("%s %s", one.Name, one.Value)
		}
	})
}

// listSettingsOfEach prints the settings of the nodes in --addr that respond, and returns the errors of the others.
func listSettingsOfEach(ctx context.Context, s *command.Session) error {
	type nodeSetting struct {
		Address string `json:"address"`
		api.Setting
	}
	lists, failed := command.AskEach(s, func(node *client.Client) ([]api.Setting, error) { return node.Settings(ctx) })
	all := []nodeSetting{}
	for i, settings := range lists {
		for _, one := range settings {
			all = append(all, nodeSetting{s.Config.Addresses[i], one})
		}
	}
	return cmp.Or(s.Print(all, func() {
		for _, one := range all {
			s.Linef("%s %s %s", one.Address, one.Name, one.Value)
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
			s.Name, strings.Join(runtimeSettings, ", "), command.DidYouMean(s.Name, slices.Values(runtimeSettings)))
	}
	err := l.flags.Lookup(s.Name).Value.Set(s.Value)
	if err == nil {
		err = l.node.Reconfigure(ConfigOf(l.flags))
	}
	if err != nil {
		return fmt.Errorf("%s: %w", s.Name, err)
	}
	return nil
}

// withoutSecrets returns all flags of the node. It hides the join token, and the values of Ice properties, among which
// are passwords.
func (l *liveSettings) withoutSecrets() []api.Setting {
	const hidden = "(hidden)"
	l.mu.Lock()
	defer l.mu.Unlock()
	var all []api.Setting
	l.flags.VisitAll(func(f *pflag.Flag) {
		value := f.Value.String()
		if properties, ok := f.Value.(*flagvalue.Repeated); ok && f.Name == "ice-property" {
			var names []string
			for _, property := range properties.Items {
				name, _, _ := strings.Cut(property, "=")
				names = append(names, name+"="+hidden)
			}
			value = strings.Join(names, ",")
		} else if f.Name == "join-token" && value != "" {
			value = hidden
		}
		if f.Name != "help" {
			all = append(all, api.Setting{Name: f.Name, Value: value})
		}
	})
	return all
}
