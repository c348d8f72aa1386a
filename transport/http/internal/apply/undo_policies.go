package apply

import "floe/fsm"

func isPolicyOp(op fsm.Op) bool {
	return op.Kind() == fsm.KindSetPolicy || op.Kind() == fsm.KindDropPolicy
}

// undoPolicies plans the ops of policies as one group, or postpones them all. One at a time, they could clear a topic's
// latest values in between, or pass through a state in which a topic would be durable too.
func (p *applyPlan) undoPolicies(v *fsm.View, u *undoFile, run []fsm.Op) (*fsm.View, error) {
	current := map[string]fsm.Policy{}
	for _, policy := range v.Policies {
		current[policy.Pattern] = policy
	}

	var ops []fsm.Op
	for _, op := range run {
		if err := checkUndo(v, p.permissions, op); err != nil {
			return nil, err
		}
		switch o := p.sparingLaterChanges(u, op).(type) {
		case fsm.SetPolicy:
			if err := o.Policy.Check(); err != nil {
				return nil, err
			}
			if current[o.Policy.Pattern] != o.Policy {
				ops = append(ops, o)
			}
		case fsm.DropPolicy:
			if _, exists := current[o.Pattern]; exists {
				ops = append(ops, o)
			}
		}
	}
	if len(ops) == 0 {
		return v, nil
	}

	next, _, err := v.Simulate(fsm.Batch{Ops: ops})
	if err != nil {
		for _, op := range ops {
			p.postponed = append(p.postponed, postponedOp{op, err})
		}
		return v, nil
	}
	p.groups = append(p.groups, ops)
	return next, nil
}
