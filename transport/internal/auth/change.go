package auth

import (
	"context"

	"floe/fsm"
	"floe/topics/access"
)

// Change is a client's change on its way to the leader. The node decides on it by its local replica, which may lag. So the
// change carries the client's access in that state, and the cluster refuses it if that access has changed since.
type Change struct {
	Cluster interface {
		View() *fsm.View
		Read(ctx context.Context) (*fsm.View, error)
	}
	// CatchUp is standing.Source.CatchUp.
	CatchUp func(ctx context.Context) error
	// Permit returns the denial, if the client's current access forbids the change in v.
	Permit func(v *fsm.View) error
	// Decision returns the access by which Permit has last decided.
	Decision func() *Decision
	// Submit makes the change with the given context.
	Submit func(ctx context.Context) error
}

// Make submits the change if the client may make it. If the local replica proves outdated, Make catches up and decides
// again. submitted reports whether err is the result of Submit; otherwise the change has had no effect.
func (c Change) Make(ctx context.Context) (submitted bool, err error) {
	for {
		var v *fsm.View
		err := Confirm(ctx, c.CatchUp, func() error {
			v = c.Cluster.View() // before the decision, which may use a later state but no earlier one
			return c.Permit(v)
		})
		if err != nil {
			return false, err
		}
		err = c.Submit(fsm.WithAuthor(fsm.WithAuthority(ctx, v.Index), c.Decision().author()))
		// An error that only wraps this refusal is an unknown outcome, which must not be repeated.
		if refusal, ok := err.(*fsm.Refusal); !ok || refusal.Kind != fsm.ErrOutdated {
			return true, err
		}
		if _, err := c.Cluster.Read(ctx); err != nil {
			return false, err
		}
	}
}

// author describes the client, and its access in the state by which d was made.
func (d *Decision) author() *fsm.Author {
	anonymous := d.Client.Name == ""
	a := fsm.Author{Name: d.Client.Name, Admin: d.Client.Admin, Open: anonymous && d.Role != ""}
	if anonymous {
		a.Address = access.Client{Addr: d.Client.Addr}.String()
	}
	if d.Certificate != nil {
		a.Certificate = d.Certificate.ID
		a.Issued = d.Certificate.Issued
	}
	state := fsm.View{Tokens: d.tokens, Grants: d.basis.grants}
	a.Access = state.AccessOf(a)
	return &a
}

// Confirm returns the result of decide. Before it returns a denial, it catches up and decides again, so that a new token or
// grant works at once on every node. If the node cannot catch up, it returns that error instead.
func Confirm(ctx context.Context, catchUp func(context.Context) error, decide func() error) error {
	if decide() == nil {
		return nil
	}
	if err := catchUp(ctx); err != nil {
		return err
	}
	return decide()
}
