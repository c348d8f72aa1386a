package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"floe/transport/http/api"
	"floe/transport/http/backup"
)

func backupCommands() []*command {
	return []*command{
		{name: "backup", args: "FILE", min: 1, max: 1, prints: true, reads: true, slow: true,
			short: "save the cluster state to a file",
			long: `Save a consistent, checksummed copy of the cluster state: topics, links,
subscribers, other clusters, routes, MEIDs and RMR applications. The cluster stays
available. FILE is written atomically. With --stale, back up the node's local
replica, for a cluster that has lost quorum.`,
			example: "floe backup floe-$(date +%F).backup",
			run:     runBackup},
		{name: "restore", args: "FILE", min: 1, max: 1, prints: true, slow: true,
			short: "restore a backup into an empty cluster",
			long: `Restore a backup atomically into a cluster that has had no changes yet. The
cluster keeps its id and its nodes; topics keep their ids, names and subscribers.
A truncated or corrupt file changes nothing.`,
			example: "floe restore floe-2026-11-30.backup",
			run:     runRestore},
	}
}

// saved is what floe backup says it wrote.
type saved struct {
	File  string `json:"file"`
	Bytes int64  `json:"bytes"`
	backup.Header
}

func runBackup(ctx context.Context, s *session, c *call) error {
	path := c.args[0]
	if path == "" {
		return usagef("`backup' needs the name of a file")
	}
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return fmt.Errorf("%s is not a regular file", path)
	}
	var header backup.Header
	var size int64
	err := writeWhole(path, func(f io.Writer) (err error) {
		header, size, err = s.client.Backup(ctx, f)
		return err
	})
	var known *api.Error
	if errors.As(err, &known) && known.Kind == api.NoQuorum {
		return &api.Error{Kind: known.Kind, Message: known.Message + "; --stale backs up the node's local replica"}
	}
	if err != nil {
		return err
	}
	return s.print(saved{path, size, header}, func() {
		s.say("%s: %s", path, sizeText(size))
		s.say("cluster %s at index %d, digest %s", header.ClusterID, header.Index, header.Digest)
		s.say("%s", contentText(header.Topics, header.Links, header.Subscribers, header.Routes, header.MEIDs))
	})
}

// writeWhole makes or replaces a file, once all of it is on the disk.
func writeWhole(path string, write func(io.Writer) error) error {
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".*.tmp") // mode 0600
	if err != nil {
		return aboutFile(path, err)
	}
	err = write(f)
	if err == nil {
		err = f.Sync()
	}
	if closed := f.Close(); err == nil {
		err = closed
	}
	if err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		_ = os.Remove(f.Name()) // err is the one to tell
		return aboutFile(path, err)
	}
	d, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	defer d.Close()
	return d.Sync()
}

// aboutFile has an error about the file that is to become another name that one.
func aboutFile(path string, err error) error {
	var file *fs.PathError
	var link *os.LinkError
	switch {
	case errors.As(err, &file):
		return &fs.PathError{Op: file.Op, Path: path, Err: file.Err}
	case errors.As(err, &link):
		return &fs.PathError{Op: link.Op, Path: path, Err: link.Err}
	}
	return err
}

func runRestore(ctx context.Context, s *session, c *call) error {
	f, err := os.Open(c.args[0])
	if err != nil {
		return err
	}
	defer f.Close()
	_, size, err := backup.Copy(io.Discard, f)
	if err != nil {
		return fmt.Errorf("%s: %w; nothing was changed", c.args[0], err)
	}
	restored, err := s.client.Restore(ctx, func() io.Reader {
		return io.NewSectionReader(f, 0, size)
	}, size)
	if err != nil {
		return err
	}
	return s.print(restored, func() {
		s.say("restored from cluster %s at index %d into cluster %s", restored.From, restored.FromIndex, restored.ClusterID)
		s.say("%s", contentText(restored.Topics, restored.Links, restored.Subscribers, restored.Routes, restored.MEIDs))
		s.say("digest %s", restored.Digest)
	})
}

func contentText(topics, links, subscribers, routes, meids int) string {
	return strings.Join([]string{api.Plural(topics, "topic"), api.Plural(links, "link"), api.Plural(subscribers, "subscriber"),
		api.Plural(routes, "route"), api.Plural(meids, "MEID")}, ", ")
}

func sizeText(bytes int64) string {
	if bytes < 1<<20 {
		return fmt.Sprintf("%d bytes", bytes)
	}
	return fmt.Sprintf("%.1f MiB", float64(bytes)/(1<<20))
}
