package nemesis

import (
	"context"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/schedule"
)

// depart takes a member out, and returns the key of that fault. The sequence cannot go on if it fails.
func (s *sequence) depart(node string, exit schedule.Exit) (key int, done bool) {
	key = s.open(schedule.Churn, node, func(node string) error { return s.removeMember(step{Exit: exit}, node) })
	s.faults[key].Verb = string(exit)
	if s.err == nil && s.Witness != nil {
		s.faults[key].Sighting = check.Sighting{Symptom: check.Seen, Evidence: "the cluster acknowledged it"}
	}
	return key, s.err == nil
}

// changeSpare lets the spare node join or leave, and records that as the members workload does.
func (s *sequence) changeSpare(function string, change func(context.Context, string) error) bool {
	p := s.Log.Invoke("nemesis", s.Spare, function, s.Spare, nil)
	err := s.changeMember(s.Spare, function, func(ctx context.Context) error { return change(ctx, s.Spare) })
	if s.try(err); err != nil {
		p.Info(err.Error())
		return false
	}
	p.OK(nil)
	return true
}

// turnOver keeps the victim down while the spare node joins and a voter leaves. Other voters then die, so that the
// victim must form a majority with a member that it has never heard of.
func (s *sequence) turnOver() {
	victim, others := s.victim, s.voters(s.victim)
	leaver, dying := others[0], others[1:1+s.tolerated()]
	s.kill(victim)
	if !s.changeSpare("join", s.Lab.Readmit) {
		return
	}
	left, done := s.depart(leaver, schedule.Leave)
	if !done {
		return
	}
	s.lead(dying[0])
	s.kill(dying...)
	s.close(s.stopped[victim], func(node string) error { return s.Lab.StartJoining(node) })
	s.expectCommit(victim)
	s.revive(dying)
	s.close(left, s.readmit)
	s.changeSpare("leave", func(ctx context.Context, node string) error {
		return s.Lab.RemoveMember(ctx, node, schedule.Leave)
	})
}

// rejoinFirst removes the victim while it is down, and starts it with --rejoin before any node can tell it so.
func (s *sequence) rejoinFirst() {
	victim, others := s.victim, s.voters(s.victim)
	s.kill(victim)
	removed, done := s.depart(victim, schedule.Remove)
	if !done {
		return
	}
	s.try(s.changeMember(victim, "invite", func(ctx context.Context) error { return s.Lab.Invite(ctx, victim) }))
	s.kill(others...)
	s.close(s.stopped[victim], func(node string) error { return s.Lab.StartJoining(node, "--rejoin") })
	time.Sleep(leaderlessTime)
	s.revive(others)
	s.expect("the removed node rejoins by itself", settleLimit, s.Clients.Settle)
	s.close(removed, s.readmit)
}

const (
	// forgottenAfter is more changes than a node remembers requests.
	forgottenAfter = 8500
	// maxHold is how long a cut may last before the connection is given up, and the held change with it.
	maxHold = 6 * time.Second
)

// deliverLate cuts the victim off from the leader only. A change that it forwards stays in its socket, and is retried
// through a third node. TCP delivers the first copy after the cut, when it would undo a later change.
func (s *sequence) deliverLate() {
	victim, leader := s.victim, s.voters(s.victim)[0]
	if !s.lead(leader) {
		return
	}
	pair, cut := []string{victim, leader}, 0
	stays, err := s.Clients.Recreate(victim, leader, func() {
		cut = s.open(schedule.Oneway, victim, func(string) error { return s.Lab.Oneway(stepName(s.step), pair, pair) })
	})
	if err == nil {
		ctx, cancel := context.WithTimeout(context.Background(), actLimit)
		defer cancel()
		var remove func(context.Context) error
		remove, err = s.Clients.Bury(ctx, leader, forgottenAfter)
		defer s.expect("the other topics are destroyed", 4*settleLimit, remove)
	}
	if cut != 0 {
		s.close(cut, func(string) error { return s.Lab.Heal(stepName(s.step)) })
	}
	if err != nil {
		s.miss("%v", err)
		return
	}
	if held := time.Duration(s.faults[cut].End - s.faults[cut].Held.Start); held > maxHold {
		s.miss("the changes took %s, so the held copy may never have arrived", held.Round(time.Second))
	}
	s.expect("the topic that was created again stays", maxHold, stays)
}
