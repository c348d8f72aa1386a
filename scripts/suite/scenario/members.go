package scenario

import (
	"errors"
	"fmt"
	"slices"

	"floe/scripts/suite/check"
	"floe/scripts/suite/nemesis"
	"floe/scripts/suite/schedule"
)

// checkMembers refuses the changes of membership that cannot work, as far as the text shows. What depends on the
// holder of a role is found out in the run.
func (c *compiler) checkMembers() error {
	for _, s := range c.Steps {
		if !nemesis.Of(s.Kind).ChangesMembers {
			continue
		}
		if err := c.checkExit(s); err != nil {
			return &LineError{s.Line, fmt.Errorf("%s cannot run: %w", s.Text, err)}
		}
		for _, other := range c.Steps {
			if other.Spans(s.End(), s.EndLine) && stopsProcess(other) && hits(other, s.Victims[0]) {
				return &LineError{s.EndLine, fmt.Errorf("%s cannot end: %w", s.Text, inEffect(other))}
			}
		}
	}
	return nil
}

// checkExit returns the reason why a step cannot take its victim out.
func (c *compiler) checkExit(s schedule.Step) error {
	victim := s.Victims[0]
	size, votes := c.cluster.Voters, func(node int) bool { return node <= c.cluster.Voters }
	if c.cluster.IsFar(victim) {
		size, votes = c.cluster.Far, c.cluster.IsFar
	}
	voters, wiped, stopped := size, 0, map[int]bool{}
	for _, other := range c.Steps {
		if !other.Spans(s.At, s.Line) {
			continue
		}
		conflicts := other.Kind == schedule.Churn || nemesis.NeedsProcess(s) && stopsProcess(other)
		if conflicts && hits(other, victim) {
			return inEffect(other)
		}
		for _, v := range other.Victims {
			switch {
			case !votes(v):
			case other.Exit == schedule.Wipe:
				wiped++
			case other.Kind == schedule.Churn:
				voters--
			case stopsProcess(other) && v > 0:
				stopped[v] = true
			}
		}
	}
	switch {
	case s.Kind != schedule.Churn || !votes(victim):
	case s.Exit == schedule.Wipe && 2*(wiped+1) >= voters:
		return fmt.Errorf("%d of %d voters would have lost their data, and no majority would be left to readmit them",
			wiped+1, voters)
	case voters == 1:
		return errors.New("it is the last voter")
	case s.Exit != schedule.Wipe && 2*len(stopped) >= size:
		return errors.New("no majority of the voters is running")
	}
	return nil
}

func inEffect(s schedule.Step) error {
	return fmt.Errorf("%q of line %d is still in effect", s.Text, s.Line)
}

// hits reports whether a step certainly hits a node.
func hits(s schedule.Step, node int) bool { return node > 0 && slices.Contains(s.Victims, node) }

func stopsProcess(s schedule.Step) bool {
	return nemesis.Of(s.Kind).Effect&(check.Down|check.Paused) != 0
}
