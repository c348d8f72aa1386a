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

	"github.com/spf13/pflag"
)

func backupCommands() []*command {
	return []*command{
		{name: "backup", args: "FILE", min: 1, max: 1, hasJSON: true, hasStale: true, slow: true,
			short: "save the cluster state to a file",
			long: `Save a consistent, checksummed copy of the cluster state: topics, links,
subscribers, other clusters, routes, MEIDs and RMR applications. With the role
cluster, it also has the token hashes and grants. The cluster stays available. FILE
is written atomically. With --stale, back up the node's local replica, for a
cluster that has lost quorum.`,
			example: "floe backup floe-$(date +%F).backup",
			run:     runBackup, staleHint: "--stale backs up the node's local replica"},
		{name: "restore", args: "FILE", min: 1, max: 1, hasJSON: true, slow: true,
			short: "restore a backup into an empty cluster",
			long: `Restore a backup atomically into a cluster that has had no changes yet. The
cluster keeps its id and its nodes; topics keep their ids, names and subscribers.
A truncated or corrupt file changes nothing. Tokens and grants are restored only
with --with-access.`,
			flags: func(f *pflag.FlagSet) {
				f.Bool("with-access", false,
					"also restore the token hashes and grants; those that the cluster has take precedence")
			},
			example: "floe restore floe-2026-11-30.backup",
			run:     runRestore},
	}
}

// backupResult is the JSON output of floe backup.
type backupResult struct {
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
	err := writeAtomically(path, func(f io.Writer) (err error) {
		header, size, err = s.client.Backup(ctx, f)
		return err
	})
	if err != nil {
		return err
	}
	return s.print(backupResult{path, size, header}, func() {
		s.linef("%s: %s", path, sizeText(size))
		s.linef("cluster %s at index %d, digest %s", header.ClusterID, header.Index, header.Digest)
		s.linef("%s", contentText(header.Topics, header.Links, header.Subscribers, header.Routes, header.MEIDs))
		if header.Access {
			s.linef("%s, which floe restore --with-access restores", accessText(header.Tokens, header.Grants))
		} else if header.Tokens+header.Grants > 0 {
			s.linef("left out: %s, which only the role cluster can back up", accessText(header.Tokens, header.Grants))
		}
	})
}

// writeAtomically creates or replaces a file by writing and syncing a temporary file, then renaming it.
func writeAtomically(path string, write func(io.Writer) error) error {
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".*.tmp") // mode 0600
	if err != nil {
		return withPath(path, err)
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
		_ = os.Remove(f.Name()) // best effort
		return withPath(path, err)
	}
	d, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	defer d.Close()
	return d.Sync()
}

// withPath replaces the temporary file's name in err with path, the name that the user knows.
func withPath(path string, err error) error {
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
	header, size, err := backup.Copy(io.Discard, f)
	if err != nil {
		return fmt.Errorf("%s: %w; nothing was changed", c.args[0], err)
	}
	restore, withAccess := s.client.Restore, c.bool("with-access")
	if withAccess {
		restore = s.client.RestoreWithAccess
	}
	restored, err := restore(ctx, func() io.Reader {
		return io.NewSectionReader(f, 0, size)
	}, size)
	if err != nil {
		return err
	}
	if warning := accessWarning(header, restored.Access, withAccess); warning != "" {
		defer s.warn("warning", errors.New(warning))
	}
	return s.print(restored, func() {
		s.linef("restored from cluster %s at index %d into cluster %s",
			restored.From, restored.FromIndex, restored.ClusterID)
		s.linef("%s", contentText(restored.Topics, restored.Links, restored.Subscribers, restored.Routes, restored.MEIDs))
		s.linef("digest %s", restored.Digest)
		if a := restored.Access; withAccess && a != nil {
			s.linef("restored %s", accessText(a.Tokens, a.Grants))
			s.printEach("kept this cluster's own %s", a.Skipped)
		}
	})
}

// accessWarning returns what an operator must know if a restore leaves the cluster less protected than its source.
func accessWarning(source backup.Header, now *api.RestoredAccess, withAccess bool) string {
	var parts []string
	if source.Tokens+source.Grants > 0 && !withAccess {
		parts = append(parts, fmt.Sprintf("the source cluster had %s, which were not restored (see --with-access)",
			accessText(source.Tokens, source.Grants)))
	}
	if now != nil && now.Open {
		parts = append(parts, "this cluster has no tokens, so its API is open to anyone who reaches it; "+
			"floe token add NAME --role cluster turns on authentication")
	}
	return strings.Join(parts, "; ")
}

func accessText(tokens, grants int) string {
	return api.Plural(tokens, "token") + " and " + api.Plural(grants, "grant")
}

func contentText(topics, links, subscribers, routes, meids int) string {
	return strings.Join([]string{api.Plural(topics, "topic"), api.Plural(links, "link"),
		api.Plural(subscribers, "subscriber"),
		api.Plural(routes, "route"), api.Plural(meids, "MEID")}, ", ")
}

func sizeText(bytes int64) string {
	if bytes < 1<<20 {
		return fmt.Sprintf("%d bytes", bytes)
	}
	return fmt.Sprintf("%.1f MiB", float64(bytes)/(1<<20))
}
