package server

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"strings"
	"time"

	"floe/cluster/wake"
	"floe/cmd/node/internal/textfile"
)

// watchJoinToken reads this node's file in --join-token-dir every second while the node is not a member, and uses its
// contents for the following join requests. The file may appear, change and disappear at any time.
func (n *Node) watchJoinToken(ctx context.Context) error {
	if n.options.JoinTokenDir == "" {
		return nil
	}
	path := filepath.Join(n.options.JoinTokenDir, n.cluster.ID())
	token, unreadable := "", false
	for running := true; running; running = wake.After(ctx, time.Second) {
		if n.isMember() {
			continue
		}
		text, err := textfile.Read(path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			if !unreadable {
				n.log.Warn("cannot read the join token", "error", err)
			}
			unreadable = true
			continue
		}
		unreadable = false
		if next := strings.TrimSpace(string(text)); next != token {
			n.log.Info("the join token file has changed", "file", path)
			token = next
			n.cluster.UseJoinToken(token)
		}
	}
	return nil
}
