package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"floe/scripts/suite/history"
)

// machineTick is the interval of the timer whose delays watchMachine measures.
const machineTick = 20 * time.Millisecond

// watchMachine records once a second how much the machine delayed this process, until ctx is done. The nodes of a lab
// compete for the same processors, so they are delayed alike.
func watchMachine(ctx context.Context, log *history.Log) {
	threads := threadTimes{}
	threads.advance()
	load := history.Load{Since: log.Now()}
	for ctx.Err() == nil {
		before := time.Now()
		time.Sleep(machineTick)
		load.Late += time.Since(before) - machineTick
		if log.Now()-load.Since < int64(time.Second) {
			continue
		}
		load.Running, load.Waiting = threads.advance()
		log.Note(history.LoadNote, "", "", &history.Value{Load: &load})
		load = history.Load{Since: log.Now()}
	}
}

// threadTimes holds the time that each thread of this process has run, and has waited for a processor.
type threadTimes map[string]struct{ running, waiting time.Duration }

// advance returns the sums over all threads since the previous call. Both are 0 if the kernel keeps no such statistics.
func (t threadTimes) advance() (running, waiting time.Duration) {
	paths, _ := filepath.Glob("/proc/self/task/*/schedstat") // fails only for a malformed pattern
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			continue // the thread has exited
		}
		before, now := t[path], t[path]
		if _, err := fmt.Sscan(string(text), &now.running, &now.waiting); err != nil {
			continue
		}
		running += max(0, now.running-before.running)
		waiting += max(0, now.waiting-before.waiting)
		t[path] = now
	}
	return running, waiting
}
