package explain

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"floe/cluster/finding"
	"floe/fsm"
	"floe/transport/http/internal/sender"
)

// ownerCheckTime limits each wait for other nodes, so that a trace stays quick while one is down.
const ownerCheckTime = 500 * time.Millisecond

// explainOwner reports if the owner of an MEID is known to be unreachable. It does not dial the owner.
func (s *Messages) explainOwner(ctx context.Context, v *fsm.View, owner string) []string {
	if v.Distribution.IsDead(owner) || slices.Contains(v.Routes.Facts.Unreachable(), owner) {
		return []string{fmt.Sprintf("the owner %s is unreachable: health probes failed", owner)}
	}
	if why := s.ownerProblems(ctx, v, owner); len(why) > 0 {
		return why
	}
	return s.ownerDisconnection(ctx, v, owner)
}

// ownerProblems returns the status's problems about an owner of the RIC. Without --probe, only the leader checks it, and
// other nodes learn the result only as a text of the status.
func (s *Messages) ownerProblems(ctx context.Context, v *fsm.View, owner string) (why []string) {
	if v.Routes.Facts.Empty() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, ownerCheckTime)
	defer cancel()
	isSeparator := func(r rune) bool { return r == ' ' || r == ',' || r == ';' }
	for _, f := range s.Cluster.Status(ctx).Findings {
		if f.Code == string(finding.AppUnreachable) && slices.Contains(strings.FieldsFunc(f.Text, isSeparator), owner) {
			why = append(why, "floe status names the owner: "+f.Text)
		}
	}
	return why
}

// ownerDisconnection reports if the route manager cannot reach an owner that once requested a table.
func (s *Messages) ownerDisconnection(ctx context.Context, v *fsm.View, owner string) []string {
	app := sender.Resolve(v, nil, owner).Record
	if app.Name == "" || app.Dialed {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, ownerCheckTime)
	defer cancel()
	for _, a := range s.Apps.Apps(ctx) {
		// The state is also "unreachable" if only the node that serves the application does not answer.
		cause, dialFailed := strings.CutPrefix(a.Error, "unreachable: ")
		if a.Name == app.Name && a.State == "unreachable" && dialFailed {
			return []string{fmt.Sprintf("floe routes apps shows the owner %s as unreachable: %s", a.Name, cause)}
		}
	}
	return nil
}
