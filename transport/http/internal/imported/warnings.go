package imported

import (
	"context"
	"fmt"

	"floe/fsm"
	"floe/transport/http/api"
	"floe/transport/internal/advice"
)

// MissingGrants returns warnings about the subscribers in the ops of an import that could not subscribe themselves in v.
func (k *Keeper) MissingGrants(ctx context.Context, v *fsm.View, ops []fsm.Op) []string {
	if v.Grants == nil {
		return nil
	}

	var all []subscriber
	for _, op := range ops {
		if o, subscribes := op.(fsm.Subscribe); subscribes {
			if s, ok := importOf(o.Topic, o.Subscription); ok {
				all = append(all, s)
			}
		}
	}
	k.resolve(ctx, unresolvedHosts(v, all, mayReceiveAt))

	var ungranted []subscriber
	for _, s := range all {
		if !k.maySubscribe(v, s) {
			ungranted = append(ungranted, s)
		}
	}
	return k.describeUngranted(ungranted)
}

// Warnings names the imported subscribers that the last change leaves, although they could not subscribe themselves.
func (k *Keeper) Warnings() []string { return k.describeUngranted(k.spared) }

func (k *Keeper) describeUngranted(all []subscriber) (warnings []string) {
	for _, s := range all[:min(len(all), maxNamed)] {
		missing := "floe cannot tell its address"
		if addresses, _ := k.addresses(s.proxy); len(addresses) > 0 {
			missing = fmt.Sprintf("its address %s has no grant to subscribe", addresses[0].Unmap())
		}
		warnings = append(warnings, fmt.Sprintf("the imported subscriber %.200q gets the events of %q, although %s; grant its network, or run %s",
			s.proxy.Identity.String(), s.topic, missing, advice.Unsubscribe(s.topic, s.subscription.Identity)))
	}
	if len(all) > maxNamed {
		warnings = append(warnings, "a grant is also missing for "+api.Plural(len(all)-maxNamed, "other imported subscription"))
	}
	return warnings
}
