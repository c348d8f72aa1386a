package rmrapp

import (
	"context"
	"fmt"
	"strings"
)

// Wait returns once ok is true. It calls ok after each request, table message, fault, data message and closed
// connection. If ctx is done first, the error includes the description in the what parameter, and the App's recent
// history.
func (a *App) Wait(ctx context.Context, what string, ok func(*App) bool) error {
	for {
		change := a.change()
		if ok(a) {
			a.recording.Lock() // wait until the tables that ok saw are in the history
			defer a.recording.Unlock()
			return nil
		}
		select {
		case <-change:
		case <-ctx.Done():
			return fmt.Errorf("app %s: waiting for %q: %w; %s", a.ID(), what, ctx.Err(), a.describe())
		}
	}
}

// WaitReady waits until the App has applied a table.
func (a *App) WaitReady(ctx context.Context) error { return a.Wait(ctx, "ready", (*App).Ready) }

// WaitTable waits until the latest event is the successful application of the table with the given id.
func (a *App) WaitTable(ctx context.Context, id string) error {
	return a.Wait(ctx, fmt.Sprintf("at table %q", id), func(a *App) bool {
		e, ok := a.Last()
		return ok && e.Applied && e.ID == id
	})
}

// change returns a channel that is closed at the App's next change.
func (a *App) change() <-chan struct{} {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.changes == nil {
		a.changes = make(chan struct{})
	}
	return a.changes
}

// wake makes all calls of Wait check their condition.
func (a *App) wake() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.changedLocked()
}

func (a *App) changedLocked() {
	if a.changes != nil {
		close(a.changes)
		a.changes = nil
	}
}

func (a *App) describe() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%+v", a.Stats())
	events := a.History()
	for _, e := range events[max(0, len(events)-5):] {
		fmt.Fprintf(&b, "\n\t%v", e)
	}
	for _, f := range a.Faults() {
		fmt.Fprintf(&b, "\n\tfault: %v", f)
	}
	return b.String()
}
