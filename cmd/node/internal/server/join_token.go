package server

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster"
	"floe/cluster/logstore"
	"floe/cluster/wake"
	"floe/transport/textfile"
)

// watchJoinToken reads this node's file in --join-token-dir every second while the node is not a member, and uses its
// contents for the following join requests. The file may appear, change and disappear at any time.
func watchJoinToken(ctx context.Context, dir string, node *cluster.Node, log hclog.Logger) error {
	if dir == "" {
		return nil
	}
	path := filepath.Join(dir, node.ID())
	token, unreadable := "", false
	for running := true; running; running = wake.After(ctx, time.Second) {
		if node.Identity().State == logstore.Member {
			continue
		}
		text, err := textfile.Read(path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			if !unreadable {
				log.Warn("cannot read the join token", "error", err)
			}
			unreadable = true
			continue
		}
		unreadable = false
		if next := strings.TrimSpace(string(text)); next != token {
			log.Info("the join token file has changed", "file", path)
			token = next
			node.UseJoinToken(token)
		}
	}
	return nil
}
