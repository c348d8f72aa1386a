package member

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/transport/http/api"
)

func runMembers(ctx context.Context, s *command.Session, c *command.Call) error {
	all, err := s.Client.Members(ctx)
	if err != nil {
		return err
	}
	return s.Print(all, func() { PrintTable(s, all, c.Bool("wide") || console.WritesToTerminal(s.Out)) })
}

// PrintTable prints one row per member. Only wide adds the HTTP addresses, because scripts parse the other columns.
func PrintTable(s *command.Session, all []api.Member, wide bool) {
	head := "ID\tADDRESS\tROLE\tVOTER\tVERSION"
	if wide {
		head += "\tHTTP"
	}
	w := s.Columns(head)
	for _, m := range all {
		console.Fprintf(w, "%s\t%s\t%s\t%t\t%s", m.ID, m.Address, RoleText(m.Role, m.Draining), m.Voter, m.Version)
		if wide {
			console.Fprintf(w, "\t%s", cmp.Or(strings.Join(m.Addresses["http"], ","), "-"))
		}
		fmt.Fprintln(w)
	}
	_ = w.Flush()
}

// RoleText returns a member's role as the tables show it.
func RoleText(role string, draining bool) string {
	if draining {
		return role + ", draining"
	}
	return role
}
