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
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/http/api"
	"floe/transport/ice/proto"
)

func salvageCommand() *command.Spec {
	return &command.Spec{Name: "salvage", Args: "DIR", Min: 1, Max: 1, Local: true,
		Short: "recover durable events from spool files that were set aside",
		Long: `Write the intact events of durable topics in DIR as recordings for floe pub --replay.

If the spool's manifest is readable, DIR/receivers gets a recording for each backlog.
Its events go only to the subscriber or link that lacks them, and keep their ids.

DIR itself gets a recording of all stored events for each topic or link, including
delivered ones. Use these if the manifest is damaged or a receiver is gone. They
name no topic, and go to all subscribers of the topic that you give, with new ids.`,
		Example: "floe salvage floe-data/spool/set-aside-20261130-114012.000",
		Run:     runSalvage}
}

// salvagedLog is the recording of one log or backlog of a spool.
type salvagedLog struct {
	id          uint64
	file        *os.File
	out         *bufio.Writer
	events      int
	first, last time.Time
}

func createSalvagedLog(dir string, id uint64, first time.Time) (*salvagedLog, error) {
	file, err := os.OpenFile(filepath.Join(dir, fmt.Sprintf("%d.jsonl", id)), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, os.ErrExist) {
		return nil, fmt.Errorf("%w; to salvage again, first delete the earlier recordings", err)
	}
	if err != nil {
		return nil, err
	}
	return &salvagedLog{id: id, file: file, out: bufio.NewWriter(file), first: first}, nil
}

func (l *salvagedLog) add(at time.Time, line []byte) error {
	l.events++
	l.last = at
	_, err := l.out.Write(line)
	return err
}

func (l *salvagedLog) close() error { return errors.Join(l.out.Flush(), l.file.Sync(), l.file.Close()) }

// finish closes and describes the recording, if there is one.
func (l *salvagedLog) finish(s *command.Session) error {
	if l == nil {
		return nil
	}
	if err := l.close(); err != nil {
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
		return errors.Join(current.add(at, server.RecordingLine(at, e)), ctx.Err())
	})
	if err := errors.Join(err, current.finish(s)); err != nil {
		return err
	}
	if current == nil {
		s.Linef("%s has no durable events that this release can read", dir)
		return nil
	}
	backlogs, err := delivery.SalvageBacklogs(spoolIn(dir))
	if err != nil {
		s.Warn("warning", fmt.Errorf("cannot tell which receivers lack these events: %w", err))
		s.Linef("to deliver one: floe pub --replay FILE --speed max TOPIC")
		return nil
	}
	if len(backlogs) == 0 {
		s.Linef("no receiver was waiting for these events, so they need no replay")
		return nil
	}
	s.Linef("the files above may include delivered events; these have only what each receiver lacks:")
	for i, b := range backlogs {
		if err := salvageBacklog(ctx, s, filepath.Join(dir, "receivers"), uint64(i+1), b); err != nil {
			return err
		}
	}
	s.Linef("to deliver each of these to its receiver: floe pub --replay FILE --speed max")
	s.Linef("a subscriber that the cluster lacks, as after a restore of an earlier backup, must subscribe again first")
	s.Linef("declare such a queue group again with floe group add")
	return nil
}

// salvageBacklog writes and describes a recording whose lines name their receiver.
func salvageBacklog(ctx context.Context, s *command.Session, dir string, number uint64, b delivery.SalvagedBacklog) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	recording, err := createSalvagedLog(dir, number, time.Time{})
	if err != nil {
		return err
	}
	unreadable, err := b.Each(func(at time.Time, e proto.Event) error {
		return errors.Join(recording.add(at, server.FailedLine(b.Topic, b.To, at, e)), ctx.Err())
	})
	if err := errors.Join(err, recording.close()); err != nil {
		return err
	}
	kind := "subscriber"
	if b.To.Link {
		kind = "link"
	}
	identity := proto.Identity(b.To.Identity).String()
	receiver := fmt.Sprintf("%s %q of topic %q", kind, identity, b.Topic)
	if _, ok := topics.GroupName(identity); ok && !b.To.Link {
		receiver = fmt.Sprintf("queue group %q of topic %q", b.To.Identity.Name, b.Topic)
	}
	s.Linef("  %s has %s for %s", recording.file.Name(), api.Plural(recording.events, "event"), receiver)
	if unreadable > 0 {
		s.Warn("warning", fmt.Errorf("left out %s for %s", api.Plural(unreadable, "damaged or missing event"), receiver))
	}
	return nil
}
