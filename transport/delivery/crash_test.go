package delivery

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"floe/scripts/floetest/needs"
	"floe/scripts/floetest/virtual"
	"floe/topics"
	"floe/transport/delivery/internal/spool"
	"floe/transport/delivery/internal/spool/crashfs"
)

// pollingOpener opens senders that take events only when the test tells them to.
type pollingOpener struct {
	flushDelay time.Duration
	note       atomic.Value // the senders' state, a string
	receivers  sync.Map     // by "topic/identity"
}

type pollingSender struct {
	flushDelay time.Duration
	note       *atomic.Value
	small      bool // the subscriber has that name
}

func (pollingSender) Ready(*Burst)                {}
func (pollingSender) Urge()                       {}
func (pollingSender) Close()                      {}
func (s pollingSender) FlushDelay() time.Duration { return s.flushDelay }

func (pollingSender) Suspend() ([]*Event, []byte)      { return nil, nil }
func (s pollingSender) Resume(_ []*Event, note []byte) { s.note.Store(string(note)) }

func (s pollingSender) CrashNote() []byte {
	note, _ := s.note.Load().(string)
	return []byte(note)
}

func (o *pollingOpener) Subscriber(r *Receiver, t *topics.Topic, s *topics.Subscription) Sender {
	o.receivers.Store(t.Name+"/"+s.Identity.Name, r)
	return pollingSender{o.flushDelay, &o.note, s.Identity.Name == "small"}
}

func (*pollingOpener) HandoverNote(string) []byte { return nil }

func (o *pollingOpener) Link(r *Receiver, t *topics.Topic, l *topics.Link) Sender {
	o.receivers.Store(t.Name+"/link "+l.Remote.Identity.Name, r)
	return pollingSender{note: &o.note}
}

// syncedRun is one process of a node that keeps its backlogs through a crash.
type syncedRun struct {
	*Hub
	t      *testing.T
	opener *pollingOpener
}

func syncedConfig(t *testing.T) BudgetConfig {
	return BudgetConfig{SpoolDir: filepath.Join(t.TempDir(), "spool"), SpoolBytes: 1 << 30, Sync: time.Second}
}

func startSynced(t *testing.T, g *fakeGroup, c BudgetConfig) syncedRun {
	return startOn(t, g, c, spool.Dir(c.SpoolDir))
}

func startOn(t *testing.T, cluster Cluster, c BudgetConfig, dir spool.FS) syncedRun {
	o := &pollingOpener{}
	h := start(t, Config{Cluster: cluster, Opener: o, Budget: openBudgetOn(t, c, dir)})
	h.Resume()
	return syncedRun{h, t, o}
}

// crash stops all disk activity without saving anything, as kill -9 does.
func (s syncedRun) crash() { s.budget.Close() }

func numberedEvent(n, size int) *Event { return event(fmt.Sprintf("%0*d", size, n), nil) }

func (s syncedRun) publish(topic string, from, to, size int) {
	for n := from; n < to; n++ {
		s.Topic(topic).Publish(numberedEvent(n, size), nil)
	}
}

// take delivers up to limit events to a subscriber, waiting for those in the spool, and returns their numbers.
func (s syncedRun) take(key string, limit int) (got []int) {
	found, ok := s.opener.receivers.Load(key)
	if !ok {
		return nil
	}
	r := found.(*Receiver)
	for misses := 0; len(got) < limit && r.Waiting() > 0; {
		events := r.Take(nil, min(limit-len(got), 100), 1<<20)
		for _, ev := range events {
			n, _ := strconv.Atoi(string(ev.Parts().Operation))
			got = append(got, n)
		}
		r.Done(len(events))
		if len(events) > 0 {
			misses = 0
			continue
		}
		if misses++; misses > 10_000 {
			s.t.Fatalf("%s: %d events wait, but none can be taken", key, r.Waiting())
		}
		time.Sleep(time.Duration(misses) * time.Microsecond)
	}
	return got
}

func (s syncedRun) expect(key string, from, to int) {
	s.t.Helper()
	got := s.take(key, 1<<30)
	for i, n := range got {
		if n != from+i {
			s.t.Fatalf("%s: event %d is number %d, want %d", key, i, n, from+i)
		}
	}
	if len(got) != to-from {
		s.t.Fatalf("%s got %d events, want %d", key, len(got), to-from)
	}
}

func TestCrashLosesNoBacklogOlderThanTheSyncPeriod(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g, c := retryForeverGroup("s", "other"), syncedConfig(t)
		for life := range 12 {
			run := startSynced(t, g, c)
			run.publish("a", life*100, life*100+100, 1000)
			time.Sleep(c.Sync)
			run.crash()
		}
		run := startSynced(t, g, c)
		if used := run.budget.Stats().Spool; used > 1200*1100*5/4 {
			t.Errorf("spool = %d bytes, want one copy of the events", used)
		}
		run.expect("a/s", 0, 1200)
		run.expect("a/other", 0, 1200)
		checkReleased(t, run.budget)
	})
}

// The subscriber alternates between stalls and rates, while the node crashes at random times.
func TestCrashesKeepOrderAndTheLossLimit(t *testing.T) {
	const tick, ticksPerSecond = 50 * time.Millisecond, 20
	seeds := uint64(3)
	if needs.Soaking("long") {
		seeds = 100
	} else if testing.Short() {
		seeds = 1
	}
	for seed := range seeds {
		virtual.Test(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			g, c := retryForeverGroup("s"), syncedConfig(t)
			published, last, lost, allowed := 0, -1, 0, 0
			receive := func(got []int) {
				for _, n := range got {
					if n <= last {
						t.Fatalf("seed %d: event %d arrived after %d", seed, n, last)
					}
					lost, last = lost+n-last-1, n
				}
			}
			for range 5 {
				run := startSynced(t, g, c)
				var accepted [ticksPerSecond]int
				var delivered [2 * ticksPerSecond]int
				var in, out int
				lastServed := -1 << 30
				ticks := ticksPerSecond + random.IntN(4*ticksPerSecond)
				for i := range ticks {
					if i%(2*ticksPerSecond) == 0 {
						in, out = []int{0, 3, 200}[random.IntN(3)], []int{0, 0, 2, 150}[random.IntN(4)]
					}
					run.publish("a", published, published+in, 8)
					got := run.take("a/s", out)
					receive(got)
					published, accepted[i%ticksPerSecond], delivered[i%len(delivered)] = published+in, in, len(got)
					if len(got) > 0 {
						lastServed = i
					}
					time.Sleep(tick)
				}
				run.crash()
				allowed += sum(accepted[:])
				if ticks-lastServed < 2*ticksPerSecond {
					allowed += sum(delivered[:])
				}
			}
			receive(startSynced(t, g, c).take("a/s", 1<<30))
			if lost += published - 1 - last; lost > allowed {
				t.Errorf("seed %d: lost %d of %d events, want at most %d", seed, lost, published, allowed)
			}
		})
	}
}

func sum(numbers []int) (total int) {
	for _, n := range numbers {
		total += n
	}
	return total
}

func TestStalledReceiverGivesBackItsReservation(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g, c := retryForeverGroup("s"), syncedConfig(t)
		run := startSynced(t, g, c)
		run.publish("a", 0, 2000, 8)
		time.Sleep(c.Sync)
		run.take("a/s", 10)
		found, _ := run.opener.receivers.Load("a/s")
		r := found.(*Receiver)
		r.Return(r.Take(nil, 5, 1<<20)) // the connection failed
		time.Sleep(3 * c.Sync)
		run.crash()
		startSynced(t, g, c).expect("a/s", 10, 2000)
	})
}

// The note names the connection that the subscriber may still be reading, which later events must not overtake.
func TestSenderNoteSurvivesCrashesInARow(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g, c := retryForeverGroup("s"), syncedConfig(t)
		run := startSynced(t, g, c)
		run.opener.note.Store("first connection")
		run.publish("a", 0, 10, 8)
		time.Sleep(c.Sync)
		for crash := range 2 {
			run.crash()
			if run = startSynced(t, g, c); run.opener.note.Load() != "first connection" {
				t.Fatalf("note after crash %d = %v, want that of the first process", crash+1, run.opener.note.Load())
			}
		}
	})
}

func TestForeignMarkSurvivesTheSpool(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g, c := retryForeverGroup("s"), syncedConfig(t)
		run := startSynced(t, g, c)
		run.Topic("a").Publish(numberedEvent(0, 8).MarkForeign(), nil)
		run.publish("a", 1, 2, 8)
		time.Sleep(c.Sync)
		found, _ := run.opener.receivers.Load("a/s")
		var got []*Event
		eventually(t, "both events are read back", func() bool {
			got = found.(*Receiver).Take(got, 2, 1<<20)
			return len(got) == 2
		})
		if !got[0].Foreign() || got[1].Foreign() {
			t.Errorf("Foreign() = %t and %t, want true and false", got[0].Foreign(), got[1].Foreign())
		}
	})
}

func TestReceiverThatKeepsUpNeverTouchesTheDisk(t *testing.T) {
	for _, flushDelay := range []time.Duration{0, 2 * time.Second} {
		virtual.Test(t, func(t *testing.T) {
			c := syncedConfig(t)
			run := startSynced(t, retryForeverGroup("s"), c)
			run.opener.flushDelay = flushDelay
			for n := range 20 {
				run.publish("a", n, n+1, 8)
				time.Sleep(flushDelay + c.Sync/3)
				run.expect("a/s", n, n+1)
			}
			if _, err := os.Stat(c.SpoolDir); err == nil {
				t.Errorf("flush delay %v: the spool directory exists", flushDelay)
			}
		})
	}
}

func TestBacklogStaysInMemoryOnlyWhileItDrainsWithinASecond(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g, c := retryForeverGroup("s"), syncedConfig(t)
		run := startSynced(t, g, c)
		published := 0
		for round := range 27 { // the subscriber takes 100 events per second, and 10 are left at the end
			count := 0
			if round < 20 {
				count = 10
			} else if round == 20 {
				count = 80
			}
			run.publish("a", published, published+count, 8)
			published += count
			run.take("a/s", 10)
			time.Sleep(c.Sync / 10)
		}
		if _, err := os.Stat(c.SpoolDir); err == nil {
			t.Error("the spool directory exists")
		}
		time.Sleep(2 * c.Sync)
		run.crash()
		startSynced(t, g, c).expect("a/s", published-10, published)
	})
}

func TestStalledSubscribersTakeConstantMemory(t *testing.T) {
	subscribers := 200
	if needs.Soaking("long") {
		subscribers = 10_000
	}
	for _, topicCount := range []int{1, subscribers} {
		virtual.Test(t, func(t *testing.T) {
			g, c := newGroup(), syncedConfig(t)
			for i := range subscribers {
				g.create(strconv.Itoa(i % topicCount))
				g.subscribe(strconv.Itoa(i%topicCount), strconv.Itoa(i))
			}
			c.Memory = int64(subscribers) * 4 << 10
			run := startSynced(t, g, c)
			const rounds, events = 10, 20
			for round := range rounds {
				for topic := range topicCount {
					run.publish(strconv.Itoa(topic), round*events, (round+1)*events, 200)
				}
				time.Sleep(c.Sync)
				if used, _ := run.budget.Memory(); used != 0 {
					t.Fatalf("%d topics, round %d: memory = %d bytes, want none", topicCount, round, used)
				}
			}
			if files := len(spoolFiles(run.budget)); files != topicCount {
				t.Errorf("%d topics have %d files, want one each", topicCount, files)
			}
			run.Suspend()
			if saved, lost := run.Save(t.Context()); saved != subscribers*rounds*events || lost != 0 {
				t.Errorf("saved %d events and lost %d, want all saved", saved, lost)
			}
			startSynced(t, g, c).expect("0/0", 0, rounds*events)
		})
	}
}

// Concurrent publishers, a link and events for one subscriber must not make the other subscribers write copies.
func TestSubscribersOfATopicShareOneLog(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		const subscribers, rounds, events, size = 10, 20, 50, 500
		g, c := newGroup(), syncedConfig(t)
		g.create("a", "b")
		g.link("a", "b", 0)
		for i := range subscribers {
			g.subscribe("a", strconv.Itoa(i))
			g.subscribe("b", strconv.Itoa(i))
		}
		run := startSynced(t, g, c)
		run.publish("a", 0, 1, size)
		time.Sleep(c.Sync)
		for range rounds {
			var publishers sync.WaitGroup
			for _, topic := range []string{"a", "a", "b"} {
				publishers.Go(func() { run.publish(topic, 0, events, size) })
			}
			publishers.Go(func() { run.Topic("a").PublishTo(topics.Identity{Name: "0"}, numberedEvent(0, size), nil) })
			publishers.Wait()
			time.Sleep(c.Sync)
		}
		const copies = 2 + 3 // the logs of a and b
		if used, want := run.budget.Stats().Spool, int64(copies*rounds*events*(size+50)*11/10); used > want {
			t.Errorf("spool = %d bytes, want at most %d", used, want)
		}
		for key, want := range map[string]int{"a/0": 2*events + 1, "a/1": 2 * events, "b/1": 3 * events} {
			if got := len(run.take(key, 1<<30)); got != rounds*want+1 {
				t.Errorf("%s got %d events, want %d", key, got, rounds*want+1)
			}
		}
	})
}

func TestIntermittentSubscriberDoesNotEndTheSharingOfOthers(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g, c := retryForeverGroup("0", "stalled1", "stalled2"), syncedConfig(t)
		run := startSynced(t, g, c)
		const rounds = 16
		for n := range rounds {
			run.publish("a", n, n+1, 8)
			time.Sleep(c.Sync)
			run.expect("a/0", n, n+1)
		}
		if files := spoolFiles(run.budget); len(files) != 1 {
			t.Errorf("the spool has the files %v, want one", files)
		}
	})
}

func TestFailingDiskAtTheStartKeepsTheBacklog(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g, c, disk := retryForeverGroup("s"), syncedConfig(t), crashfs.New()
		run := startOn(t, g, c, disk)
		run.publish("a", 0, 100, 8)
		time.Sleep(c.Sync)
		disk = disk.Crash(nil)
		disk.On(crashfs.Sync, func(string) error { time.Sleep(90 * time.Second); return nil })
		run = startOn(t, g, c, disk)
		disk.On(crashfs.Sync, nil)
		time.Sleep(2 * time.Minute)
		run.expect("a/s", 0, 100)
	})
}

func TestSegmentDamagedByACrashLosesOnlyItsEvents(t *testing.T) {
	for name, damage := range map[string]func(path string) error{
		"deleted": os.Remove,
		"empty":   func(path string) error { return os.Truncate(path, 0) },
		"zeroed":  func(path string) error { return os.WriteFile(path, make([]byte, 300<<10), 0o600) },
	} {
		for file := range 3 {
			virtual.Test(t, func(t *testing.T) {
				g, c := retryForeverGroup("s"), syncedConfig(t)
				run := startSynced(t, g, c)
				run.publish("a", 0, 720, 1000)
				time.Sleep(c.Sync)
				run.crash()
				files := spoolFiles(run.budget)
				info, _ := os.Stat(files[file])
				want := 720 - int(info.Size()/spool.Size(len(numberedEvent(0, 1000).Tail)))
				if err := damage(files[file]); err != nil || len(files) != 3 {
					t.Fatal(files, err)
				}
				run = startSynced(t, g, c)
				got, lost := len(run.take("a/s", 1<<30)), int(run.Stats().Total.Lost())
				if got != want || lost != 720-want {
					t.Errorf("segment %d %s: %d events arrived and %d are counted as lost, want %d of 720", file, name, got, lost, want)
				}
				checkProblem(t, run.budget, c.SpoolDir)
			})
		}
	}
}

func TestDeliveryContinuesWhenTheManifestCannotBeWritten(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g, c, disk := retryForeverGroup("s"), syncedConfig(t), crashfs.New()
		run := startOn(t, g, c, disk)
		run.publish("a", 0, 2000, 8)
		time.Sleep(c.Sync)
		disk.On(crashfs.Write, func(name string) error { return fmt.Errorf("no space for %s", name) })
		if got := run.take("a/s", 700); len(got) != 700 || got[699] != 699 {
			t.Errorf("got %d events, want the first 700", len(got))
		}
		checkProblem(t, run.budget, "manifest.new")
		startOn(t, g, c, disk.Crash(nil)).expect("a/s", 0, 0) // better lost than repeated

		disk.On(crashfs.Write, nil)
		time.Sleep(2 * c.Sync)
		startOn(t, g, c, disk.Crash(nil)).expect("a/s", 700, 2000)
	})
}

func TestSlowDeletionDelaysNeitherWritesNorAStop(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g, c, disk := retryForeverGroup("s"), syncedConfig(t), crashfs.New()
		disk.On(crashfs.Remove, func(name string) error {
			if name != "manifest" && name != spareManifest {
				<-t.Context().Done()
			}
			return nil
		})
		run := startOn(t, g, c, disk)
		run.publish("a", 0, 2000, 1000)
		run.expect("a/s", 0, 2000)
		time.Sleep(2 * time.Second)
		run.publish("a", 2000, 4000, 1000)
		run.Suspend()
		if saved, lost := run.Save(t.Context()); saved != 2000 || lost != 0 {
			t.Errorf("saved %d events and lost %d, want 2000 and 0", saved, lost)
		}
		disk = disk.Crash(nil)
		startOn(t, g, c, disk).expect("a/s", 2000, 4000)
		eventually(t, "the spool is empty", func() bool { files, _ := disk.List(); return len(files) == 0 })
	})
}
