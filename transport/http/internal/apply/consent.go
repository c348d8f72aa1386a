package apply

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"floe/topics/brief"
	"floe/transport/http/api"
	"floe/transport/http/internal/plan"
	"floe/transport/slice"
)

// This file decides what an apply refuses without the caller's consent.
//
// Files may be older than the state, and the node cannot tell a line that a user has edited from one that a later command
// has outdated. So files that stand for the complete configuration neither widen access nor cut off a running client. A
// script that only sets something, without pruning, is an order like the command of the same name.

// permitLoss ends the refusal of a change that cuts off clients or may discard events.
const permitLoss = "permit it with --allow-loss (over HTTP: allow_loss)"

// exportAgain begins the way on for files that may be outdated.
const exportAgain = "If the files are older than the cluster's settings, run floe export again; otherwise "

// report adds the harm of the change to the response, and refuses what lacks consent. A dry run only notes the refusal, so
// that it can still show the diff.
func (p *applyPlan) report(ctx context.Context, observer Observer, d *desired) error {
	harm := observer.Harm(ctx, p.all, p.after)
	p.out.Losses = harm.Losses
	p.out.AtRisk = harm.AtRisk
	p.out.Cleared = harm.Cleared
	p.out.Gains = harm.Gains
	p.out.Warnings = append(p.out.Warnings, harm.Warnings[:min(len(harm.Warnings), maxWarnings)]...)

	isExport := d.ownTokens != nil
	isComplete := !p.isUndo && (p.req.Prune || isExport)
	if isComplete {
		p.out.CutOff = p.cutOff(ctx, observer)
	}

	var refusals []string // both at once, so that one answer or one more run settles them
	if !p.req.AllowWidening {
		refusals = append(refusals, p.wideningRefusal(isComplete))
	}
	if !p.req.AllowLoss && !p.isUndo {
		refusals = append(refusals, p.lossRefusal())
	}
	p.out.Refusal = strings.Join(slices.DeleteFunc(refusals, func(text string) bool { return text == "" }), ". Also, ")
	if p.out.Refusal == "" && !p.req.Takeover {
		p.out.Refusal = p.takeoverRefusal(d.listeners)
	}
	p.out.Refusal = cmp.Or(p.out.Refusal, p.sliceRefusal)

	if p.out.Refusal == "" || p.req.Check {
		return nil
	}
	return errorf(api.BadRequest, "%s", p.out.Refusal)
}

// wideningRefusal returns the refusal of the gains that the caller may not have meant, or "".
func (p *applyPlan) wideningRefusal(isComplete bool) string {
	const endsDeny = "the access default allow, which would widen the access of every principal without a grant; nothing was changed. "
	if slices.ContainsFunc(p.out.Gains, func(g api.Gain) bool { return g.Who == plan.Ungranted }) {
		if p.isUndo {
			return "the undo file restores " + endsDeny + "If you mean that, " + plan.PermitWidening
		}
		return "the files set " + endsDeny + exportAgain + plan.PermitWidening
	}

	if principals := p.transition().ByRemovedGrant(p.out.Gains); len(principals) > 0 {
		names := strings.Join(principals, ", ")
		if p.isUndo {
			return fmt.Sprintf("the undo file removes grants, which would widen the access of %.500s; nothing was changed. If you mean that, %s",
				names, plan.PermitWidening)
		}
		return fmt.Sprintf("pruning grants would widen the access of %.500s; nothing was changed. Add the grants to the files, "+
			"where the line \"access grant %s\" takes all access away, or %s", names, principals[0], plan.PermitWidening)
	}

	if principals := p.transition().Gainers(p.out.Gains); isComplete && len(principals) > 0 {
		return "the grants in the files would widen the access of " + brief.List(principals, brief.Usual) + "; nothing was changed. " +
			exportAgain + plan.PermitWidening
	}
	return ""
}

// cutOff describes the running clients that the change would cut off. The removal of a link, a queue group or a route does
// not count, because keeping those in step with the files is the purpose of pruning.
func (p *applyPlan) cutOff(ctx context.Context, observer Observer) []string {
	var all []string
	for _, l := range p.out.Losses {
		for _, identity := range l.Subscribers {
			all = append(all, fmt.Sprintf("Ice subscriber %q of %q", identity, l.Topic))
		}
	}

	clients, gaps := observer.CutOff(ctx, p.all, p.after)
	p.out.Warnings = append(p.out.Warnings, gaps...) // a node that is down must not prevent a withdrawal of access
	all = slices.Concat(all, clients, p.moved)

	namesSlice := slices.Contains(p.req.Only, kindSlice)
	if !namesSlice && p.sliceRefusal == "" && slice.Compare(p.all.Slice, p.after.Slice).Breaks {
		for _, client := range observer.MayUseJSON(ctx) {
			all = append(all, "client "+client+" if it uses JSON")
		}
	}
	return all
}

// lossRefusal returns the refusal of a change that cuts off clients, may discard durable events or clears latest values, or "".
func (p *applyPlan) lossRefusal() string {
	var harms []string
	if len(p.out.CutOff) > 0 {
		harms = append(harms, "may cut off "+brief.List(p.out.CutOff, brief.Usual))
	}

	var backlogs []string
	for _, d := range p.out.AtRisk {
		backlogs = append(backlogs, d.Backlog())
	}
	if len(backlogs) > 0 {
		harms = append(harms, "set a weaker policy, which may discard "+brief.List(backlogs, brief.Usual))
	}

	if len(p.out.Cleared) > 0 {
		harms = append(harms, "clear "+plan.ValuesOf(p.out.Cleared))
	}

	if len(harms) == 0 {
		return ""
	}
	return "the files " + strings.Join(harms, ", and ") + "; nothing was changed. " + exportAgain + permitLoss
}
