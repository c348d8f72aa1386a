package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/cmd/node/internal/cli/outfile"
	"floe/fsm"
	"floe/transport/http/api"
	"floe/transport/http/backup"
)

// Commands returns floe backup and floe restore.
func Commands() []*command.Spec {
	return []*command.Spec{
		{Name: "backup", Args: "FILE|-", Min: 1, Max: 1, HasJSON: true, HasStale: true, Slow: true,
			Short: "save the cluster state to a file, or inspect such a file",
			Long: `Save a consistent, checksummed copy of the cluster state: topics, links,
subscribers, other clusters, routes, MEIDs and RMR applications. With the role
cluster, it also has the token hashes and grants. The cluster stays available. FILE
is written atomically. With --stale, back up the node's local replica, for a
cluster that has lost quorum.

If FILE holds a backup of another cluster, as after a restore, that one is kept as
FILE.CLUSTERID. If this cluster is empty and that one is not, nothing is written.

If FILE is -, the backup goes to standard output and the summary to standard error.
Discard the output unless the exit code is 0.`,
			Example: "floe backup floe-$(date +%F).backup\nfloe backup - | gzip > floe.backup.gz",
			Run:     runBackup, StaleHint: "--stale backs up the node's local replica"},
		inspectCommand(),
		restoreCommand(),
	}
}

// backupResult is the JSON output of floe backup.
type backupResult struct {
	File  string `json:"file"`
	Bytes int64  `json:"bytes"`
	// Kept is the new name of another cluster's backup that File held.
	Kept string `json:"kept,omitempty"`
	backup.Header
}

func runBackup(ctx context.Context, s *command.Session, c *command.Call) error {
	path := c.Args[0]
	result := backupResult{File: path}
	download := func(to io.Writer) (err error) {
		result.Header, result.Bytes, err = s.Client.Backup(ctx, to)
		return err
	}
	var err error
	switch info, missing := os.Stat(path); {
	case path == "":
		return command.Usagef("`backup' needs the name of a file")
	case path == "-" && console.WritesToTerminal(s.Out):
		return command.Usagef("a backup is binary, and standard output is a terminal: redirect it, or name a file")
	case path == "-":
		err = download(s.Out)
		s.Out = s.Err // for the summary
	case missing == nil && !info.Mode().IsRegular():
		return fmt.Errorf("%s is not a regular file; floe backup - writes to standard output", path)
	default:
		err = outfile.Replace(path, func(to io.Writer) (err error) {
			if err := download(to); err != nil {
				return err
			}
			result.Kept, err = keepOtherClustersBackup(path, result.Header)
			return err
		})
	}
	if err != nil {
		return err
	}
	if result.Kept != "" {
		defer s.Warn("warning", fmt.Errorf("%s held a backup of another cluster, which is now %s", path, result.Kept))
	}
	return s.Print(result, func() {
		s.Linef("%s: %s", console.StreamName(path, "standard output"), console.SizeText(result.Bytes))
		printBackupContent(s, result.Header)
	})
}

func printBackupContent(s *command.Session, h backup.Header) {
	s.Linef("cluster %s at index %d, digest %s", h.ClusterID, h.Index, h.Digest)
	s.Linef("%s", contentText(h.Topics, h.Links, h.Subscribers, h.Groups, h.Routes, h.MEIDs))
	if h.SliceFiles > 0 {
		s.Linef("%s", api.Plural(h.SliceFiles, "Slice file"))
	}
	if h.Access {
		s.Linef("%s", accessText(h.Tokens, h.Grants))
	} else if h.Tokens+h.Grants > 0 {
		s.Linef("left out: %s, which only the role cluster can back up", accessText(h.Tokens, h.Grants))
	}
}

// backupFile is a backup whose checksum has been verified.
type backupFile struct {
	header backup.Header
	data   []byte
}

// readBackup reads and verifies the backup in a file, or on stdin if path is "-". It keeps the backup in memory,
// because a pipe cannot be read again and a container may have no writable directory.
func readBackup(ctx context.Context, s *command.Session, path string) (backupFile, error) {
	in := s.In
	if path == "-" && console.IsTerminal(in) {
		return backupFile{}, command.Usagef("a backup is binary, and standard input is a terminal: redirect it, or name a file")
	}
	var data bytes.Buffer
	if path != "-" {
		f, err := os.Open(path)
		if err != nil {
			return backupFile{}, err
		}
		defer f.Close()
		if info, err := f.Stat(); err == nil {
			if info.Size() > maxBackupFile {
				return backupFile{}, &badBackupError{path, errOversized}
			}
			data.Grow(int(info.Size()))
		}
		in = f
	}
	var header backup.Header
	done := make(chan error, 1)
	go func() { // a read of stdin cannot be interrupted, so a signal abandons it
		var err error
		header, _, err = backup.Copy(&data, io.LimitReader(in, maxBackupFile+1))
		done <- err
	}()
	var err error
	select {
	case <-ctx.Done():
		err = errors.New("interrupted")
	case err = <-done:
		if int64(data.Len()) > maxBackupFile {
			err = errOversized
		}
	}
	if err != nil {
		return backupFile{}, &badBackupError{console.StreamName(path, "standard input"), err}
	}
	return backupFile{header, data.Bytes()}, nil
}

const maxBackupFile = int64(fsm.MaxBackup + backup.Overhead)

var errOversized = fmt.Errorf("larger than %s, the limit of a backup", console.SizeText(fsm.MaxBackup))

// badBackupError reports input that could be opened, but not read as a backup.
type badBackupError struct {
	name  string
	cause error
}

func (e *badBackupError) Error() string { return e.name + ": " + e.cause.Error() }

func (e *badBackupError) Unwrap() error { return e.cause }

func accessText(tokens, grants int) string {
	return api.Plural(tokens, "token") + " and " + api.Plural(grants, "grant")
}

func contentText(topics, links, subscribers, groups, routes, meids int) string {
	parts := []string{api.Plural(topics, "topic"), api.Plural(links, "link"), api.Plural(subscribers, "subscriber"),
		api.Plural(routes, "route"), api.Plural(meids, "MEID")}
	if groups > 0 {
		parts = append(parts, api.Plural(groups, "queue group"))
	}
	return strings.Join(parts, ", ")
}
