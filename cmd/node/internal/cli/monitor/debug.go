package monitor

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/cmd/node/internal/cli/flagvalue"
	"floe/cmd/node/internal/cli/outfile"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

// DebugCommands returns floe debug.
func DebugCommands() []*command.Spec {
	return []*command.Spec{
		{Name: "debug", Args: "[FILE]", Max: 1,
			Short: "collect the status, metrics, flags and profiles of all nodes",
			Long: `Collect the status, metrics, flags and Go profiles of all nodes in one tar.gz
archive, for a bug report. FILE defaults to floe-debug-TIME.tar.gz; - is standard
output. It needs the role cluster, and works without a leader.

The archive holds no tokens, keys, passwords or payloads, but it names topics,
clients and addresses. Its errors.txt lists what could not be collected.`,
			Flags: func(f *pflag.FlagSet) {
				f.Var(flagvalue.Number(5, 0, 300), "seconds", "length of the CPU profiles; 0 leaves them out")
			},
			Example: "floe debug --seconds 1 report.tar.gz",
			Run:     runDebug},
	}
}

// debugFile is one file of the archive: where it comes from, and its content or why that is missing.
type debugFile struct {
	name, path string
	query      url.Values
	data       []byte
	err        error
}

// debugFiles lists what to collect from each node.
func debugFiles(seconds int64) []debugFile {
	files := []debugFile{
		{name: "status.json", path: "/v1/status"},
		{name: "metrics.txt", path: "/metrics"},
		{name: "flags.json", path: "/debug/flags"},
		{name: "goroutines.txt", path: "/debug/pprof/goroutine", query: url.Values{"debug": {"1"}}}, // 2 has arguments
		{name: "heap.pprof", path: "/debug/pprof/heap"},
	}
	if seconds > 0 {
		query := url.Values{"seconds": {strconv.FormatInt(seconds, 10)}}
		files = append(files, debugFile{name: "cpu.pprof", path: "/debug/pprof/profile", query: query})
	}
	return files
}

func runDebug(ctx context.Context, s *command.Session, c *command.Call) error {
	now := time.Now()
	path := "floe-debug-" + now.UTC().Format("20060102-150405") + ".tar.gz"
	if len(c.Args) == 1 {
		path = c.Args[0]
	}
	if path == "-" && console.WritesToTerminal(s.Out) {
		return command.Usagef("the archive is binary, and standard output is a terminal: redirect it, or name a file")
	}
	if info, err := os.Stat(path); path == "" || err == nil && path != "-" && !info.Mode().IsRegular() {
		return command.Usagef("%q is not a regular file; floe debug - writes to standard output", path)
	}
	var missing []string
	var nodes int
	write := func(w io.Writer) error {
		members, err := s.Client.Members(ctx)
		if err != nil {
			return err
		}
		files, err := collectDebug(ctx, s, members, c.Number("seconds"))
		if err != nil {
			return err
		}
		nodes, missing = len(members), missingDebugFiles(files)
		if len(missing) > 0 {
			files = append(files, debugFile{name: "errors.txt", data: []byte(strings.Join(missing, "\n") + "\n")})
		}
		return writeDebugArchive(w, files, now)
	}
	var err error
	if path == "-" {
		err = write(s.Out)
		s.Out = s.Err // for the summary
	} else {
		err = outfile.Replace(path, write)
	}
	if err != nil {
		return err
	}
	for _, text := range missing {
		s.Warn("warning", errors.New(text))
	}
	s.Linef("%s: %s", console.StreamName(path, "standard output"), api.Plural(nodes, "node"))
	return nil
}

// collectDebug downloads the files of all nodes at the same time, so that their profiles cover the same period. It
// fails only if the caller lacks the role, or gives up.
func collectDebug(ctx context.Context, s *command.Session, members []api.Member, seconds int64) ([]debugFile, error) {
	byNode := make([][]debugFile, len(members))
	var all sync.WaitGroup
	for i, m := range members {
		all.Go(func() {
			dir := "node-" + url.PathEscape(m.ID)
			address, err := s.FindNode(ctx, m.ID)
			if err != nil {
				byNode[i] = []debugFile{{name: dir, err: err}}
				return
			}
			config := s.Config
			config.Addresses = []string{address}
			config.Timeout += time.Duration(seconds) * time.Second
			node := client.New(config)
			defer node.Close()
			for _, f := range debugFiles(seconds) {
				f.name = dir + "/" + f.name
				f.data, f.err = node.Download(ctx, f.path, f.query)
				byNode[i] = append(byNode[i], f)
			}
		})
	}
	all.Wait()
	files := slices.Concat(byNode...)
	for _, f := range files {
		if e, ok := errors.AsType[*api.Error](f.err); ok && (e.Kind == api.Forbidden || e.Kind == api.Cancelled) {
			return nil, e
		}
	}
	return files, nil
}

func missingDebugFiles(files []debugFile) (lines []string) {
	for _, f := range files {
		if f.err != nil {
			lines = append(lines, fmt.Sprintf("%s is missing: %v", f.name, f.err))
		}
	}
	return lines
}

func writeDebugArchive(w io.Writer, files []debugFile, now time.Time) error {
	zipped := gzip.NewWriter(w)
	archive := tar.NewWriter(zipped)
	for _, f := range files {
		if f.err != nil {
			continue
		}
		header := &tar.Header{Name: "floe-debug/" + f.name, Mode: 0o600, Size: int64(len(f.data)), ModTime: now}
		if err := archive.WriteHeader(header); err != nil {
			return err
		}
		if _, err := archive.Write(f.data); err != nil {
			return err
		}
	}
	return errors.Join(archive.Close(), zipped.Close())
}
