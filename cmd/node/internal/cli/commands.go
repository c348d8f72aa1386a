package cli

import (
	"slices"

	"floe/cmd/node/internal/cli/backup"
	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/event"
	"floe/cmd/node/internal/cli/graph"
	"floe/cmd/node/internal/cli/member"
	"floe/cmd/node/internal/cli/monitor"
	"floe/cmd/node/internal/cli/node"
	"floe/cmd/node/internal/cli/rmr"
	"floe/cmd/node/internal/cli/security"
)

// Commands lists all commands in the order of the help.
func Commands() []*command.Spec {
	return slices.Concat(
		node.StartCommands(), node.DevCommands(), monitor.DebugCommands(),
		node.ConfigCommands(), graph.TopicCommands(), graph.LinkCommands(), event.Commands(), graph.Commands(),
		rmr.RouteCommands(), rmr.MEIDCommands(), rmr.MessageCommands(), monitor.TraceCommands(),
		graph.HistoryCommands(), monitor.TopCommands(),
		monitor.ClientCommands(), inShell(graph.PolicyCommands()), inShell(graph.GroupCommands()), inShell(event.FailedCommands()),
		inShell(graph.SliceCommands()),
		monitor.StatusCommands(), member.Commands(), node.SettingCommands(),
		backup.Commands(), backup.RecoverCommands(), graph.ClusterCommands(), backup.ImportCommands(),
		security.CertCommands(), security.TokenCommands(), inShell(security.AccessCommands()), security.KeyCommands(),
		shellCommands(), binaryCommands(),
	)
}

// inShell makes a group of commands available in floe admin.
func inShell(commands []*command.Spec) []*command.Spec {
	for _, c := range commands {
		c.Shell = true
	}
	return commands
}
