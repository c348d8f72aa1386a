// Package tokenrequest gives an administrator's token to a user who can write to a node's data directory. Such a user
// could rewrite the node's state anyway.
//
// [Submit] leaves the token's hash in a file. The node proposes it like any other change, so all replicas agree and the
// history shows it. The node then deletes the file, or adds the reason for a refusal to it.
package tokenrequest

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/atomicfile"
	"floe/cluster/helddir"
	"floe/cluster/logstore"
	"floe/cluster/wake"
	"floe/fsm"
)

const (
	fileName     = "token-request.json"
	pollInterval = time.Second
)

type request struct {
	Name    string `json:"name"`
	Hash    []byte `json:"hash"`
	Made    int64  `json:"made"`
	Refused string `json:"refused,omitempty"`
}

// Submit asks the node of a data directory to add a permanent token with the role cluster.
func Submit(dir string, t fsm.Token) error {
	if earlier, err := read(dir); err == nil && earlier.Refused == "" {
		return fmt.Errorf("the node has not added the token %q yet; to withdraw that request, delete %s",
			earlier.Name, filepath.Join(dir, fileName))
	}
	return write(dir, request{Name: t.Name, Hash: t.Hash, Made: t.Made})
}

// Await waits for the node's decision, and returns a refusal as an error. If ctx is done first, the request remains.
func Await(ctx context.Context, dir string) (added bool, err error) {
	for wake.After(ctx, pollInterval/20) {
		switch r, err := read(dir); {
		case errors.Is(err, fs.ErrNotExist):
			return true, nil
		case err != nil:
			return false, err
		case r.Refused != "":
			return false, errors.Join(errors.New(r.Refused), remove(dir))
		}
	}
	return false, nil
}

// Cluster gives access to the replicated state.
type Cluster interface {
	Read(ctx context.Context) (*fsm.View, error)
	Propose(ctx context.Context, op fsm.Op, from string) (fsm.Result, error)
}

// Serve commits the requests in a node's data directory until ctx is done.
func Serve(ctx context.Context, dir string, cluster Cluster, log hclog.Logger) error {
	failing := false
	for running := true; running; running = wake.After(ctx, pollInterval) {
		err := commit(ctx, dir, cluster)
		if err != nil && !failing {
			log.Warn("cannot add the token that was requested in the data directory", "error", err)
		}
		failing = err != nil
	}
	return nil
}

func commit(ctx context.Context, dir string, cluster Cluster) error {
	r, err := read(dir)
	if errors.Is(err, fs.ErrNotExist) || r.Refused != "" {
		return nil
	}
	if err != nil {
		return err
	}
	v, err := cluster.Read(ctx)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(v.Tokens, func(t fsm.Token) bool { return bytes.Equal(t.Hash, r.Hash) }) {
		return remove(dir) // an attempt with an unknown outcome has succeeded
	}
	token := fsm.Token{Name: r.Name, Role: fsm.RoleCluster, Hash: r.Hash, Made: r.Made}
	_, err = cluster.Propose(ctx, fsm.SetToken{Token: token}, "data directory "+dir)
	if errors.As(err, new(*fsm.Refusal)) {
		r.Refused = err.Error()
		return errors.Join(err, write(dir, r))
	}
	if err != nil {
		return err
	}
	return remove(dir)
}

func read(dir string) (r request, err error) {
	text, err := os.ReadFile(filepath.Join(dir, fileName))
	if err != nil {
		return r, err
	}
	err = json.Unmarshal(text, &r)
	return r, err
}

// remove is durable, because a request that reappeared could bring back a revoked token.
func remove(dir string) error {
	return errors.Join(helddir.Remove(filepath.Join(dir, fileName)), logstore.SyncDir(dir))
}

func write(dir string, r request) error {
	return atomicfile.Replace(filepath.Join(dir, fileName), func(f *os.File) error {
		return errors.Join(giveToOwner(f, dir), json.NewEncoder(f).Encode(r))
	})
}

// giveToOwner lets the node read a file that root has created.
func giveToOwner(f *os.File, dir string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	var info syscall.Stat_t
	if err := syscall.Stat(dir, &info); err != nil {
		return err
	}
	return f.Chown(int(info.Uid), int(info.Gid))
}
