package delivery

import (
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"floe/fsm"
	"floe/topics"
	"floe/transport/delivery/internal/spool"
	"floe/transport/ice/proto"
)

// salvagedNumbers returns the numbers of each receiver's events, which must all be of topic a and have an id.
func salvagedNumbers(t *testing.T, disk spool.FS) (numbers map[Recipient][]int, unreadable int) {
	t.Helper()
	backlogs, err := salvageBacklogs(disk)
	if err != nil {
		t.Fatal(err)
	}
	numbers = map[Recipient][]int{}
	for _, b := range backlogs {
		missing, err := b.Each(func(_ time.Time, e proto.Event) error {
			if _, hasID := e.Context.Lookup(keyID); !hasID || b.Topic != "a" {
				t.Errorf("an event of topic %q has the context %q", b.Topic, e.Context)
			}
			n, err := strconv.Atoi(string(e.Operation))
			numbers[b.To] = append(numbers[b.To], n)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		unreadable += missing
	}
	return numbers, unreadable
}

func TestSalvageGivesEachDurableReceiverOnlyWhatItLacks(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		link := Recipient{Identity: topics.Identity{Category: "west", Name: "topic.x/y"}, Link: true}
		run.g.Commit(fsm.Link{From: "a", Remote: &topics.Remote{Identity: link.Identity}})
		run.g.subscribe("a", "healthy")
		run.g.create("ordinary")
		run.g.subscribe("ordinary", "s")
		run.acknowledged("ordinary", 0, 3)
		run.acknowledged("a", 0, 10)
		run.take("a/healthy", 10)
		run.take("a/s", 8)
		run.Suspend()
		run.Save(t.Context())
		got, unreadable := salvagedNumbers(t, run.disk)
		behind := got[Recipient{Identity: topics.Identity{Name: "s"}}]
		if len(got) != 2 || !slices.Equal(behind, []int{8, 9}) || len(got[link]) != 10 || unreadable != 0 {
			t.Errorf("salvaged %v, and %d are unreadable", got, unreadable)
		}
	})
}

func TestSalvageFindsWhatARestartWouldDeliver(t *testing.T) {
	to := Recipient{Identity: topics.Identity{Name: "s"}}
	for seed := range uint64(40) {
		withDurableTopic(t, func(t *testing.T, run *durableRun) {
			random := rand.New(rand.NewPCG(seed, 0))
			for n := range 60 {
				var err error
				switch action := random.IntN(20); {
				case action == 0:
					run.cutPower()
				case action < 3:
					time.Sleep(2 * time.Second)
				case action < 6:
					run.take("a/s", 3)
				case action < 10:
					err = run.Topic("a").Redeliver(t.Context(), to, numberedEvent(n, 5000))
				default:
					err = run.Topic("a").PublishAndConfirm(t.Context(), numberedEvent(n, 5000))
				}
				if err != nil {
					t.Fatal(err)
				}
			}
			run.acknowledged("a", 60, 61)
			run.disk = run.disk.Crash(nil)
			got, _ := salvagedNumbers(t, run.disk)
			run.cutPower()
			if want := run.take("a/s", 100); len(want) == 0 || !slices.Equal(got[to], want) {
				t.Errorf("seed %d: salvaged %v, want %v", seed, got[to], want)
			}
		})
	}
}

func TestSalvageCountsADamagedEventAndContinues(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		run.acknowledged("a", 0, 3)
		disk := run.disk.Crash(nil)
		segment, err := disk.Open("0000000000000001.events", os.O_WRONLY)
		if err != nil {
			t.Fatal(err)
		}
		defer segment.Close()
		if _, err := segment.WriteAt([]byte("x"), spool.Size(1)); err != nil {
			t.Fatal(err)
		}
		got, unreadable := salvagedNumbers(t, disk)
		if !slices.Equal(got[Recipient{Identity: topics.Identity{Name: "s"}}], []int{1, 2}) || unreadable != 1 {
			t.Errorf("salvaged %v, and %d are unreadable", got, unreadable)
		}
	})
}
