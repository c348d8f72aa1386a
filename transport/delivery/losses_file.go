package delivery

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"floe/cluster/atomicfile"
	"floe/cluster/wake"
	"floe/transport/delivery/internal/spool"
)

// These files are in BudgetConfig.DataDir.
const (
	lossesFile = "losses.json"   // the losses that the status lists after a restart
	twinFile   = "durable-spool" // see spool.Twinned
)

// savedLoss is a lossSeries in lossesFile.
type savedLoss struct {
	Kind                               lossKind
	Party, Topic, Name, Address, Cause string
	Events                             int
	Several                            bool
	At                                 time.Time
	Harmless                           bool `json:",omitempty"`
	// Unstored stands for lostUnstored in a file of v0.16.0, which saved that kind as lostFromQueue.
	Unstored bool `json:",omitempty"`
}

func (all *losses) save(path string) error {
	var saved []savedLoss
	all.mu.Lock()
	for _, s := range all.series {
		if l := s.latest; l.outlastsRestart() {
			saved = append(saved, savedLoss{
				Kind: l.kind, Party: l.from.kind, Topic: l.from.topic, Name: l.from.name, Address: l.from.address,
				Cause: l.cause, Events: s.total, Several: s.several, At: s.at, Harmless: l.harmless,
			})
		}
	}
	all.mu.Unlock()
	return atomicfile.Replace(path, func(f *os.File) error { return json.NewEncoder(f).Encode(saved) })
}

func (all *losses) load(path string) error {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var saved []savedLoss
	if err := json.Unmarshal(text, &saved); err != nil {
		return err
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	all.prune()
	for _, l := range saved {
		if l.Unstored {
			l.Kind = lostUnstored
		}
		from := party{kind: l.Party, topic: l.Topic, name: l.Name, address: l.Address}
		s := all.add(loss{kind: l.Kind, from: from, events: l.Events, cause: l.Cause, harmless: l.Harmless})
		s.several = l.Several
		s.logged = s.total
		s.at = s.at.Add(-max(0, time.Since(l.At))) // the clock may have been set back
	}
	all.prune()
	return nil
}

func (c BudgetConfig) twinned(dir spool.FS) spool.Twinned {
	return spool.Twinned{FS: dir, Dir: c.SpoolDir, Twin: filepath.Join(c.DataDir, twinFile)}
}

// keepLosses continues the reports of the previous process, notes a spool that has vanished or returned, and saves new
// reports until stop is called. Errors are only logged, because a node must run on a full disk too.
func (b *Budget) keepLosses() (stop func()) {
	path, twinned := filepath.Join(b.config.DataDir, lossesFile), b.config.twinned(nil)
	warn := func(err error) {
		if err != nil {
			b.config.Log.Warn("cannot keep track of lost events across restarts", "error", err)
		}
	}
	warn(b.losses.load(path))
	if dir, vanished := twinned.Vanished(); vanished {
		b.losses.report(b.config.Log, loss{kind: lostSpool, cause: dir, lasting: true})
		warn(b.losses.save(path))
	}
	if twinned.Appeared() && b.losses.withdraw(lossKey{kind: lostSpool}) {
		warn(b.losses.save(path))
	}
	warn(twinned.Reset())

	unsaved, done := make(chan struct{}, 1), make(chan struct{})
	b.losses.unsaved = unsaved
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		defer close(done)
		for ctx.Err() == nil || len(unsaved) > 0 {
			select {
			case <-ctx.Done():
			case <-unsaved:
				warn(b.losses.save(path))
				wake.After(ctx, time.Second)
			}
		}
	}()
	return func() {
		cancel()
		select {
		case <-done:
		case <-time.After(b.config.Stall):
		}
	}
}
