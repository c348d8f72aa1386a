package nemesis

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"floe/scripts/suite/schedule"
)

func noAction(string) error { return nil }

// restorePredecessor replaces the victim, commits a change on a bare majority that includes it, and kills that
// majority. The victim's first data directory then starts beside the voters that lack the change. Together they would
// be a majority, if the old incarnation counted.
func (s *sequence) restorePredecessor() {
	victim := s.victim
	replacement := s.open(schedule.Churn, victim, s.Lab.Kill)
	s.try(s.Lab.MoveAside(victim), s.Lab.StartWith(victim, "--rejoin"))
	if !s.expectRejoin() {
		s.try(s.Lab.DropAside(victim))
		s.close(replacement, s.replace)
		return
	}
	s.close(replacement, noAction)

	others := s.voters(victim)
	stale, current := others[:s.tolerated()], others[s.tolerated():]
	for _, node := range stale {
		s.expectCommit(node) // now it certainly knows of the new incarnation
	}
	s.kill(stale...)
	s.expectCommit(current...)
	s.kill(victim)
	s.kill(current...)

	s.revive(stale)
	s.startOutdated("was replaced")
	s.revive(current)
	s.expectCommit(others...) // without the victim, whose vote could hide a wrong election
	s.revive([]string{victim})
}

// restoreCopy starts the victim on an older copy of its data. The other nodes keep running: floe does not guarantee to
// detect the copy if the leader that saw the newer data dies too.
func (s *sequence) restoreCopy() {
	victim := s.victim
	s.kill(victim)
	s.try(s.Lab.CopyAside(victim))
	s.expectCommit(s.voters(victim)...)
	s.revive([]string{victim})
	current := s.expect("the restarted node is ready", settleLimit, s.Clients.Settle) && s.expectCommit(victim)
	if !current || s.Leader() == victim {
		s.miss("%s leads or lags, so no leader could detect its older copy", victim)
		s.try(s.Lab.DropAside(victim))
		return
	}
	s.kill(victim)
	s.startOutdated("is an older copy")
	s.revive([]string{victim})
}

// startOutdated runs the killed victim on its second data directory until it exits, and puts the right one back. The
// checks count the victim as down meanwhile, because this process must not contribute to a majority.
func (s *sequence) startOutdated(reason string) {
	s.try(s.Lab.SwapData(s.victim), s.Lab.Start(s.victim))
	s.expectRefusal(reason)
	s.try(s.Lab.Kill(s.victim), s.Lab.SwapData(s.victim), s.Lab.DropAside(s.victim))
}

// leaderlessTime is long enough for a node without a leader to contact every address of its join list.
const leaderlessTime = 3 * time.Second

// wakeZombie freezes the victim, replaces it with a process at another address, and resumes it.
func (s *sequence) wakeZombie() {
	victim := s.victim
	replacement := s.open(schedule.Churn, victim, noAction)
	frozen := s.open(schedule.Pause, victim, s.Lab.Pause)
	s.try(s.Lab.StartSuccessor(victim))
	if !s.expectRejoin() {
		s.close(frozen, s.Lab.AdoptSuccessor)
		s.close(replacement, s.replace)
		return
	}
	if s.step.Leaderless {
		majority := s.voters(victim)[:s.tolerated()+1]
		if leader := s.Leader(); slices.Contains(s.voters(victim), leader) && !slices.Contains(majority, leader) {
			majority[0] = leader
		}
		s.kill(majority...)
		s.close(frozen, s.Lab.Resume)
		time.Sleep(leaderlessTime)
		s.revive(majority)
	} else {
		s.close(frozen, s.Lab.Resume)
	}
	s.expectRefusal("was replaced")
	s.expect("the successor keeps running", settleLimit, func(ctx context.Context) error {
		if !s.Lab.Running(victim) {
			return errors.New("it exited")
		}
		return s.Clients.Settle(ctx)
	})
	s.try(s.Lab.AdoptSuccessor(victim))
	s.close(replacement, s.Lab.Start)
}

const (
	// orphanCount is how many changes the isolated leader is sent within floodTime. They must outnumber the entries
	// that its successor commits before its last snapshot.
	orphanCount = 600
	floodTime   = time.Second
	// snapshotEntries and snapshotInterval make the successor compact its log quickly.
	snapshotEntries  = 8
	snapshotInterval = 100 * time.Millisecond
)

// orphanEntries kills a leader whose log ends with many uncommitted entries. It returns once the next leader has only a
// snapshot to offer, at an index among those entries, and is then needed for a majority. Only that leader compacts its
// log, so the suite can still collect every entry from another voter.
func (s *sequence) orphanEntries() {
	victim, others := s.victim, s.voters(s.victim)
	next, rest := others[0], others[1:]
	s.restart(victim, "--timing", "wan") // it accepts changes for longer without a majority
	s.lead(victim)
	var paused []int
	for _, node := range others {
		paused = append(paused, s.open(schedule.Pause, node, s.Lab.Pause))
	}
	s.Clients.Flood(victim, orphanCount)
	time.Sleep(floodTime)
	s.kill(victim)
	s.kill(others...)
	for _, key := range paused {
		s.close(key, noAction)
	}

	s.revive(rest)
	s.revive([]string{next}, "--snapshot-threshold", strconv.Itoa(snapshotEntries), "--snapshot-interval",
		snapshotInterval.String())
	s.lead(next)
	s.noteResult(next, "compact the log", within(actLimit, func(ctx context.Context) error { return s.compact(ctx, next) }))
	s.Clients.GatherLog(rest[0])

	s.revive([]string{victim})
	s.noteResult(victim, "return", s.startAndWait(victim))
	down := rest[:s.tolerated()]
	s.kill(down...)
	s.expectCommit(s.voters(down...)...)
	s.revive(down)
	s.restart(next)
}

// compact triggers three snapshots and then prevents further ones. A node keeps its log back to its second newest
// snapshot.
func (s *sequence) compact(ctx context.Context, node string) error {
	for range 3 {
		for range snapshotEntries {
			if err := s.Clients.Change(ctx, []string{node}); err != nil {
				return err
			}
		}
		time.Sleep(2 * snapshotInterval) // Raft checks after one to two intervals
	}
	return s.Lab.Set(ctx, node, "snapshot-threshold", "1000000")
}

// mixedTime is how long the nodes run with different timing.
const mixedTime = 5 * time.Second

// mix upgrades a minority of the voters, if any still run the other release, and then runs the victim with another
// --timing. A slower victim is made the leader, because its heartbeats are then too rare for the others' timeout.
func (s *sequence) mix() {
	old := s.notUpgraded()
	for _, node := range old[:min(len(old), s.tolerated())] {
		s.close(s.open(schedule.Kill, node, s.Lab.Upgrade), s.Lab.Start)
		s.expect(node+" is ready after its upgrade", settleLimit, s.Clients.Settle)
	}
	s.restart(s.victim, "--timing", s.step.Timing)
	slowLeader := s.step.Timing == "wan" && slices.Contains(s.voters(), s.victim) && s.lead(s.victim)
	if slowLeader && len(s.notUpgraded()) == 0 {
		s.expect("nodes stay ready under a slower leader", mixedTime, s.Clients.StayReady)
	} else {
		time.Sleep(mixedTime)
	}
	s.restart(s.victim)
}
