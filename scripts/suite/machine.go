package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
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
	ticks := readTicks()
	load := history.Load{Since: log.Now()}
	for ctx.Err() == nil {
		before := time.Now()
		time.Sleep(machineTick)
		load.Late += time.Since(before) - machineTick
		if log.Now()-load.Since < int64(time.Second) {
			continue
		}
		load.Running, load.Waiting = threads.advance()
		previous := ticks
		ticks = readTicks()
		load.Others = ticks.othersSince(previous)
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

// processorTicks holds processor time in clock ticks: all that has passed, the part that was not idle, and the part that
// this process and its descendants used.
type processorTicks struct{ total, busy, own int }

// readTicks reads the counters of proc_stat(5) and proc_pid_stat(5). Those that are unreadable stay 0.
func readTicks() (t processorTicks) {
	text, _ := os.ReadFile("/proc/stat")
	line, _, _ := strings.Cut(string(text), "\n")
	if fields := strings.Fields(line); len(fields) > 8 {
		t.total = sumFields(fields[1:9])          // from user to steal
		t.busy = t.total - sumFields(fields[4:6]) // idle and iowait
	}
	children, used := map[string][]string{}, map[string]int{}
	paths, _ := filepath.Glob("/proc/[0-9]*/stat")
	for _, path := range paths {
		text, _ := os.ReadFile(path)
		afterName := string(text)[strings.LastIndex(string(text), ")")+1:]
		if fields, pid := strings.Fields(afterName), filepath.Base(filepath.Dir(path)); len(fields) > 14 {
			children[fields[1]] = append(children[fields[1]], pid)
			used[pid] = sumFields(fields[11:15]) // its own time, and that of the children that it waited for
		}
	}
	for queue := []string{strconv.Itoa(os.Getpid())}; len(queue) > 0; queue = queue[1:] {
		t.own += used[queue[0]]
		queue = append(queue, children[queue[0]]...)
	}
	return t
}

func sumFields(fields []string) (sum int) {
	for _, f := range fields {
		n, _ := strconv.Atoi(f) // the kernel writes only numbers here
		sum += n
	}
	return sum
}

// othersSince returns the share of the processors that other programs have used since an earlier reading.
func (t processorTicks) othersSince(before processorTicks) float64 {
	others := t.busy - before.busy - max(0, t.own-before.own)
	return min(1, float64(max(0, others))/float64(max(1, t.total-before.total)))
}
