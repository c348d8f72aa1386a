package nemesis

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"floe/scripts/suite/schedule"
)

// restartDelay is how long the Debian unit waits before it starts a node again.
const restartDelay = 2 * time.Second

// mountLate starts all voters before their volumes are there, and then mounts those over their data directories.
func (s *sequence) mountLate() {
	voters := append([]string{s.victim}, s.voters(s.victim)...)
	all := slices.Concat(voters, s.NonVoters)
	s.kill(all...)
	for _, node := range voters {
		s.try(s.Lab.StartBeforeVolume(node, false))
	}
	time.Sleep(bootstrapTime)

	running := slices.DeleteFunc(slices.Clone(voters), func(node string) bool { return !s.Lab.Running(node) })
	if len(running) == 0 {
		s.miss("no node ran when the volumes were mounted")
	}
	var mounts []int
	for _, node := range running {
		mounts = append(mounts, s.open(schedule.LateMount, node, s.Lab.MountVolume))
	}
	s.expect("each node exits after the mount", actLimit, func(ctx context.Context) (err error) {
		for _, node := range running {
			if refusal := s.Lab.AwaitRefusal(ctx, node, "a volume was mounted"); refusal != nil {
				err = errors.Join(err, fmt.Errorf("%s: %w", node, refusal))
			}
		}
		return err
	})
	for _, key := range mounts {
		s.close(key, noAction)
		s.faults[key].Sighting = s.sighting
	}

	for _, node := range running { // as an operator does with a node that is still running
		_, err := s.Lab.Stop(node, settleLimit)
		s.try(err)
	}
	s.returnVolumes(voters...)
	s.revive(all)
}

// returnVolumes gives nodes their data back, and expects that it is unchanged.
func (s *sequence) returnVolumes(nodes ...string) {
	var changes error
	for _, node := range nodes {
		changed, err := s.Lab.ReturnVolume(node)
		s.try(err)
		if len(changed) > 0 {
			changes = errors.Join(changes, fmt.Errorf("%s has changed %s", node, strings.Join(changed, ", ")))
		}
	}
	s.expect("no file of a volume changes", actLimit, func(context.Context) error { return changes })
}

// bootEmpty lets the victim bootstrap without its data while all others are down. They then start one by one, and know only
// the victim from --join, as if it had been the cluster's first node.
func (s *sequence) bootEmpty() {
	others := s.voters(s.victim)
	s.kill(slices.Concat([]string{s.victim}, others, s.NonVoters)...)
	s.try(s.Lab.StartBeforeVolume(s.victim, true))
	time.Sleep(bootstrapTime)
	status, err := s.Lab.StatusBeforeVolume(context.Background(), s.victim)
	bootstrapped := err == nil && status.ClusterID != ""
	if !bootstrapped {
		s.miss("%s has not bootstrapped a cluster", s.victim)
	}

	for _, node := range others {
		s.close(s.stopped[node], func(node string) error { return s.Lab.StartListing(node, []string{s.victim}) })
		time.Sleep(restartDelay)
	}
	if s.expectCommit(others...) && bootstrapped {
		s.expect("the empty node reports the other cluster", actLimit, s.awaitRivalReport)
	}

	s.returnVolumes(s.victim)
	s.revive(append([]string{s.victim}, s.NonVoters...))
	for _, node := range others { // in case it has exited
		s.try(s.Lab.Start(node))
	}
}

func (s *sequence) awaitRivalReport(ctx context.Context) error {
	for {
		status, err := s.Lab.StatusBeforeVolume(ctx, s.victim)
		problems := strings.Join(status.Problems, "; ")
		if strings.Contains(problems, "at this node's address") {
			return nil
		}
		select {
		case <-ctx.Done():
			return errors.Join(fmt.Errorf("its problems are %q", problems), err)
		case <-time.After(time.Second):
		}
	}
}
