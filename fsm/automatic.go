package fsm

import "context"

type automaticKey struct{}

// WithAutomatic returns a context whose proposals have [Command.Automatic] set.
func WithAutomatic(ctx context.Context) context.Context {
	return context.WithValue(ctx, automaticKey{}, true)
}

// AutomaticIn reports whether ctx comes from [WithAutomatic], unless the cluster version is known to be too old.
func (v *View) AutomaticIn(ctx context.Context) bool {
	tooOld := v.Version != 0 && v.Version < Version7
	return !tooOld && ctx.Value(automaticKey{}) != nil
}
