package backup

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"floe/cluster/datadir"
	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/server"
	"floe/transport/delivery"
	"floe/transport/http/api"
	"floe/transport/ice/proto"
)

func salvageCommand() *command.Spec {
	return &command.Spec{Name: "salvage", Args: "DIR", Min: 1, Max: 1, Local: true,
		Short: "recover durable events from spool files that were set aside",
		Long: `Read the spool files in DIR without their manifest, and write the intact events of
durable topics there as recordings. Each recording has the events of one topic or
link. The files do not say which, so name the topic when you publish one with
floe pub --replay. Subscribers may have received some of its events before.`,
		Example: "floe salvage floe-data/spool/set-aside-20261130-114012.000",
		Run:     runSalvage}
}

// salvagedLog is the recording of one log of a spool.
type salvagedLog struct {
	id          uint64
	file        *os.File
	out         *bufio.Writer
	events      int
	first, last time.Time
}

func createSalvagedLog(dir string, id uint64, first time.Time) (*salvagedLog, error) {
	file, err := os.OpenFile(filepath.Join(dir, fmt.Sprintf("%d.jsonl", id)), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, err
	}
	return &salvagedLog{id: id, file: file, out: bufio.NewWriter(file), first: first}, nil
}

func (l *salvagedLog) add(at time.Time, e proto.Event) error {
	l.events++
	l.last = at
	_, err := l.out.Write(server.RecordingLine(nil, at, e))
	return err
}

// finish closes and describes the recording, if there is one.
func (l *salvagedLog) finish(s *command.Session) error {
	if l == nil {
		return nil
	}
	if err := errors.Join(l.out.Flush(), l.file.Sync(), l.file.Close()); err != nil {
		return err
	}
	s.Linef("%s: %s from %s to %s", l.file.Name(), api.Plural(l.events, "event"),
		l.first.UTC().Format(time.RFC3339), l.last.UTC().Format(time.RFC3339))
	return nil
}

// spoolIn returns the spool of a data directory that was set aside. Any other directory is a spool itself.
func spoolIn(dir string) string {
	spool := filepath.Join(dir, datadir.Spool)
	if info, err := os.Stat(spool); err == nil && info.IsDir() {
		return spool
	}
	return dir
}

// otherEventsIn describes the places in dir that may hold events besides its spool. The operator may delete dir next.
func otherEventsIn(dir string) (warnings []string) {
	spool := spoolIn(dir)
	for _, nested := range slices.Sorted(maps.Keys(datadir.FindAside(dir, spool))) {
		warnings = append(warnings, fmt.Sprintf("%s was set aside earlier and is not read; run floe salvage on it too", nested))
	}
	failed := filepath.Join(spool, "failed")
	files, err := os.ReadDir(failed)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		warnings = append(warnings, fmt.Sprintf("cannot check for failed events: %v", err))
	}
	if len(files) > 0 {
		warnings = append(warnings, fmt.Sprintf("%s has failed events; to deliver a file: floe pub --replay FILE --speed max", failed))
	}
	return warnings
}

func runSalvage(ctx context.Context, s *command.Session, c *command.Call) error {
	dir := c.Args[0]
	s.PrintWarnings(otherEventsIn(dir))
	var current *salvagedLog
	err := delivery.Salvage(spoolIn(dir), func(log uint64, at time.Time, e proto.Event) (err error) {
		if current == nil || current.id != log {
			if err := current.finish(s); err != nil {
				return err
			}
			current, err = createSalvagedLog(dir, log, at)
			if err != nil {
				return err
			}
		}
		return errors.Join(current.add(at, e), ctx.Err())
	})
	if err := errors.Join(err, current.finish(s)); err != nil {
		return err
	}
	if current == nil {
		s.Linef("%s has no durable events that this release can read", dir)
	} else {
		s.Linef("to deliver one: floe pub --replay FILE --speed max TOPIC")
	}
	return nil
}
