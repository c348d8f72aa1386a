package scenario

import (
	"fmt"
	"slices"

	"floe/scripts/suite/schedule"
)

// checkProcedure refuses a step that the procedures before it rule out.
func (c *compiler) checkProcedure(s schedule.Step) error {
	if len(s.Victims) == 0 {
		return nil
	}
	if !slices.ContainsFunc(s.Victims, c.inService) {
		return fmt.Errorf("%s cannot run: shrink has stopped that node permanently", s.Text)
	}
	left := c.nodesLeft(s.Victims[0])
	if needed := nodesNeeded(s); len(left) < needed {
		return fmt.Errorf("%s needs %d nodes, but shrink has left %d", s.Text, needed, len(left))
	}
	if s.Kind != schedule.Away && s.Kind != schedule.Throw {
		return nil
	}
	for _, other := range c.Steps {
		if other.Kind == s.Kind && c.active(other) && slices.Equal(other.Victims, s.Victims) {
			return fmt.Errorf("%s cannot run: %w", s.Text, inEffect(other))
		}
	}
	return nil
}

// nodesNeeded returns the size of the smallest cluster in which a step can work.
func nodesNeeded(s schedule.Step) int {
	switch {
	case s.Kind == schedule.Recover && s.Variant == schedule.Stale,
		s.Kind == schedule.PutBack && s.Variant != schedule.WholeCluster:
		return 3 // the others must be a majority
	case s.Kind == schedule.Shrink, s.Kind == schedule.Substitute && s.Variant == schedule.StopFirst:
		return 2
	}
	return 1
}

// nodesLeft returns the nodes that the shrink steps so far have left in the cluster of a node.
func (c *compiler) nodesLeft(node int) []int {
	far := c.cluster.IsFar(node)
	var left []int
	for number := 1; number <= len(c.cluster.Names); number++ {
		if c.cluster.IsFar(number) == far {
			left = append(left, number)
		}
	}
	for _, s := range c.Steps {
		if s.Kind == schedule.Shrink && c.cluster.IsFar(s.Victims[0]) == far {
			left = left[:len(left)-1]
		}
	}
	return left
}

// inService reports whether no shrink step so far has stopped a node. A role such as leader always has a holder.
func (c *compiler) inService(node int) bool {
	return node < 1 || slices.Contains(c.nodesLeft(node), node)
}
