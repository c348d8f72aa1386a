package fsm

import (
	"fmt"
	"slices"
	"strings"

	"floe/topics/access"
)

// ChangeAccess sets and removes several grants and sets the default, all at once. Unlike a batch of [SetGrant], it
// removes only the subscriptions that the final grants do not permit; the result's Count is their number. It also
// accepts the grant of a token that does not exist yet, because exported grants come without their tokens.
type ChangeAccess struct {
	Set  []access.Grant `codec:"s,omitempty"`
	Drop []string       `codec:"d,omitempty"`
	// Default is "allow", "deny", or empty to leave it unchanged.
	Default string     `codec:"df,omitempty"`
	By      *Requester `codec:"by,omitempty"`
}

// Kind implements [Op].
func (ChangeAccess) Kind() Kind { return KindChangeAccess }

func (o ChangeAccess) apply(d *draft) (Result, error) {
	for _, who := range o.principals() { // first, so that only the final number of grants is limited
		d.Grants = d.Grants.Without(who)
	}
	for _, g := range o.Set {
		if d.Grants.Of(g.Who) != nil {
			return Result{}, refusef(ErrGrant, "%s has two grants", g.Who)
		}
		var err error
		if d.Grants, err = d.Grants.With(g); err != nil {
			return Result{}, refusef(ErrGrant, "%v", err)
		}
	}
	switch o.Default {
	case "":
		return Result{Count: d.removeUnpermitted()}, d.checkAdministrator(o.By)
	case "allow", "deny":
		return SetAccessDefault{Deny: o.Default == "deny", By: o.By}.apply(d)
	}
	return Result{}, refusef(ErrGrant, "the default must be allow or deny")
}

func (o ChangeAccess) principals() []string {
	all := slices.Clone(o.Drop)
	for _, g := range o.Set {
		all = append(all, g.Who)
	}
	return all
}

func (o ChangeAccess) subject() string {
	const most = 20
	var texts []string
	if o.Default != "" {
		texts = append(texts, "default "+o.Default)
	}
	for _, g := range o.Set {
		text := "grant " + g.Who
		for _, a := range []access.Action{access.Publish, access.Subscribe, access.Manage} {
			if patterns := g.Patterns(a); len(patterns) > 0 {
				text += fmt.Sprintf(" %s %.200s", a, strings.Join(patterns, " "))
			}
		}
		texts = append(texts, text)
	}
	for _, who := range o.Drop {
		texts = append(texts, "revoke "+who)
	}
	if len(texts) > most {
		texts = append(texts[:most], fmt.Sprintf("and %d more", len(texts)-most))
	}
	return strings.Join(texts, ", ")
}

// inverse returns the change that undoes o, which is applied to v.
func (o ChangeAccess) inverse(v *View) (undo ChangeAccess) {
	for _, who := range o.principals() {
		if old := v.Grants.Of(who); old != nil {
			undo.Set = append(undo.Set, old.Grant())
		} else {
			undo.Drop = append(undo.Drop, who)
		}
	}
	if o.Default != "" {
		undo.Default = SetAccessDefault{Deny: v.Grants.Policy().Deny}.subject()
	}
	return undo
}
