package member

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"floe/cluster/wake"
	"floe/cmd/node/internal/cli/command"
	"floe/transport/http/api"
)

// remover is the part of the API client that removeWithHandover uses.
type remover interface {
	Status(ctx context.Context) (api.Status, error)
	Remove(ctx context.Context, id string, force bool) (api.Done, error)
	Handover(ctx context.Context, id string) (api.Handover, error)
}

// removeWithHandover implements floe remove --require-handover. A script stops the node if it succeeds, and otherwise
// repeats it, so a node that is already out of the cluster is judged by its events alone.
func removeWithHandover(ctx context.Context, s *command.Session, cluster remover, id string, force bool) (api.Done, error) {
	status, err := cluster.Status(ctx)
	if err != nil {
		return api.Done{}, err
	}
	down := func(m api.Member) bool { return m.ID == id && m.Role == "unreachable" }
	if slices.ContainsFunc(status.Members, down) {
		return api.Done{}, cannotHandOver(id)
	}
	done, err := cluster.Remove(ctx, id, force)
	wasMember := err == nil
	if refusal, ok := errors.AsType[*api.Error](err); ok && refusal.Kind == api.NoSuchNode {
		done.Message = "node " + id + " is not a member"
	} else if err != nil {
		return done, err
	}
	if done.Handover == nil {
		latest, err := cluster.Handover(ctx, id)
		if err != nil {
			return done, err
		}
		if wasMember {
			latest.Unknown = false // the removal has found its backlog empty
		}
		done.Handover = &latest
	}
	followHandover(ctx, s, done.Handover, cluster.Handover)
	awaitLateEvents(ctx, cluster, id, done.Handover)
	if remaining := done.Handover.Remaining; remaining > 0 {
		return done, fmt.Errorf("node %s is out of the cluster, but has not handed over %s; let it run, and try again, "+
			"or give them up with floe remove %[1]s --force",
			id, api.Plural(remaining, "queued event"))
	}
	return done, ctx.Err()
}

// lateEventsTime is how long awaitLateEvents waits. It exceeds the time that RMR senders need to move with --timing wan.
const lateEventsTime = 8 * time.Second

// awaitLateEvents updates h while a node that has completed its hand-over still has events. A removed node accepts events
// until its clients have moved, so a report can count a few that are about to be delivered.
func awaitLateEvents(ctx context.Context, cluster remover, id string, h *api.Handover) {
	ctx, cancel := context.WithTimeout(ctx, lateEventsTime)
	defer cancel()

	for h.Remaining > 0 && !h.Failed && h.State != api.HandoverSilent && wake.After(ctx, handoverPoll) {
		latest, err := cluster.Handover(ctx, id)
		if err == nil && hasReport(latest) {
			*h = latest
		}
	}
}

func cannotHandOver(id string) error {
	return fmt.Errorf("node %s does not respond, so it cannot hand over its events; "+
		"bring it back, or give them up with floe remove %[1]s --force", id)
}
