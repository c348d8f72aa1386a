// Package filesync applies edits of a local file to the cluster. Each node has its own copy of the file, and the copies
// change at different times, so a replicated history (fsm.File) distinguishes an edit from an outdated copy. Start with
// isEdit; [Routes] and [Platform] apply it to --routes-file and --nbi-config. [Seed] loads --seed-routes once.
package filesync

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"floe/cluster/wake"
	"floe/fsm"
)

const (
	pollInterval = 500 * time.Millisecond
	syncTimeout  = time.Minute
)

// Cluster gives access to the replicated state. *cluster.Node implements it.
type Cluster interface {
	ID() string
	View() *fsm.View
	Changed() <-chan struct{}
	Read(ctx context.Context) (*fsm.View, error)
	Propose(ctx context.Context, op fsm.Op, from string) (fsm.Result, error)
}

// withoutPath removes the file name from an error, for messages that already contain it.
func withoutPath(err error) error {
	if at, ok := errors.AsType[*os.PathError](err); ok {
		return at.Err
	}
	return err
}

func checksum(content []byte) string { return fmt.Sprintf("%x", sha256.Sum256(content)) }

// isEdit reports whether a node's copy of the file should be applied.
//
// Content that was applied before is outdated, unless the node had the latest content and its file was rewritten since,
// which is a rollback. New content is an edit, unless the node missed the latest content and its file is older than
// every copy of that.
func isEdit(history fsm.File, now fsm.FileCopy) bool {
	before, _ := history.Copy(now.Node)
	if before.Sum == now.Sum || len(history.Applied) == 0 {
		return before.Sum != now.Sum
	}
	latest := history.Applied[len(history.Applied)-1]
	if slices.Contains(history.Applied, now.Sum) {
		return before.Sum == latest && now.Modified > before.Modified
	}
	var written []int64
	for _, c := range history.Copies {
		if c.Sum == latest {
			written = append(written, c.Modified)
		}
	}
	return before.Sum == latest || len(written) == 0 || now.Modified >= slices.Min(written)
}

// record adds a node's copy to the history. Call it after applying the change, so that a crash in between only repeats
// the change.
func record(ctx context.Context, cluster Cluster, history fsm.File, now fsm.FileCopy, applied bool) error {
	if before, _ := history.Copy(now.Node); before.Sum == now.Sum {
		return nil
	}
	_, err := cluster.Propose(ctx, fsm.NoteFile{Name: history.Name, Copy: now, Applied: applied}, history.Name)
	return err
}

// poll calls step until it returns true or ctx is done.
func poll(ctx context.Context, step func(context.Context) (done bool)) {
	for ctx.Err() == nil && !withTimeout(ctx, step) {
		wake.After(ctx, pollInterval)
	}
}

// retry is poll that also calls step after each change of the cluster's state.
func retry(ctx context.Context, cluster Cluster, step func(context.Context) (done bool)) {
	for ctx.Err() == nil {
		changed := cluster.Changed()
		if withTimeout(ctx, step) {
			return
		}
		wake.After(ctx, pollInterval, changed)
	}
}

func withTimeout(ctx context.Context, step func(context.Context) (done bool)) (done bool) {
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()
	return step(ctx)
}
