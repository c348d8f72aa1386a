package latest

// The files of a node that was down lack what the others have accepted meanwhile, and the node cannot tell that by itself. Changes
// go on without a majority of the voters only briefly or in a cut, so one of any majority has the values of the time when the
// cluster last worked. Until a node has heard such a majority, it gives out only what was published since its start.

// mayGive reports whether subscribers and links may get the value of a slot.
func (s *Store) mayGive(slot *slot) bool {
	return !s.lacksMajority || slot.inTopic != 0 || s.clock.isSinceStart(slot.value.stamp)
}

// checkMajority gives out the withheld values once the node has all values of a majority.
func (s *Store) checkMajority() {
	if !s.lacksMajority || s.journal.unloaded != nil || !s.hearsMajority() {
		return
	}

	s.lacksMajority = false
	s.withholds = false
	s.crash.noteMajority(s.clock.elapsed())
	for _, slot := range s.changes.after(0) {
		s.crash.noteValue(slot.value.stamp)
		if slot.inTopic == 0 && slot.older == nil {
			s.announceFrom(slot)
		}
	}
}

func (s *Store) hearsMajority() bool {
	heard := map[string]bool{s.journal.node: true}
	for i := range s.inlets {
		heard[i.node] = heard[i.node] || i.hasAll()
	}

	voters, heardVoters := 0, 0
	for _, server := range s.view.Servers {
		if server.Voter {
			voters++
		}
		if server.Voter && heard[server.ID] {
			heardVoters++
		}
	}
	return 2*heardVoters > voters
}
