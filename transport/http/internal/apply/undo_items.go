package apply

import (
	"fmt"
	"slices"
	"strings"

	"floe/fsm"
	"floe/topics"
	"floe/topics/access"
	"floe/transport/http/internal/linktarget"
	"floe/transport/ice/proto"
	"floe/transport/internal/icelink"
)

// undoItem is a link or a setting that an op of an undo file replaces.
type undoItem struct {
	// name identifies the item, also in undo files.
	name string
	// current is its value in some state, and restored its value after the op. They are "" if it does not exist.
	current, restored string
	// withoutAddress is the current value of a link as v0.11.0 recorded it in undo files.
	withoutAddress string
}

const defaultItemName = "the access default"

func grantItemName(who string) string { return fmt.Sprintf("the grant of %+q", who) }

// undoItems returns the items that op would replace in v.
func undoItems(v *fsm.View, op fsm.Op) []undoItem {
	switch o := op.(type) {
	case fsm.Link:
		return []undoItem{linkItem(v, o.From, targetOfLink(v, o), linkValue(o.Cost, o.Remote))}
	case fsm.Unlink:
		return []undoItem{linkItem(v, o.From, o.Target, "")}
	case fsm.SetGroup:
		return []undoItem{prefetchItem(v, o)}
	case fsm.SetPolicy:
		return []undoItem{policyItem(v, o.Policy.Pattern, o.Policy.String())}
	case fsm.DropPolicy:
		return []undoItem{policyItem(v, o.Pattern, "")}
	case fsm.SetCluster:
		return []undoItem{clusterItem(v, o.Cluster.Name, clusterLine(o.Cluster))}
	case fsm.DropCluster:
		return []undoItem{clusterItem(v, o.Name, "")}
	case fsm.ChangeAccess:
		return accessItems(v, o)
	case fsm.SetRelay:
		return []undoItem{relayItem(v.Distribution.Relay, o)}
	case fsm.SetSlice:
		return []undoItem{sliceItem(v, (*fsm.Slice)(&o))}
	case fsm.DropSlice:
		return []undoItem{sliceItem(v, nil)}
	}
	return nil
}

func sliceItem(v *fsm.View, restored *fsm.Slice) undoItem {
	return undoItem{name: "the Slice definitions", current: sliceValue(v.Slice), restored: sliceValue(restored)}
}

func targetOfLink(v *fsm.View, l fsm.Link) topics.Identity {
	if l.Remote != nil {
		return l.Remote.Identity
	}
	return linktarget.Local(v.Graph, l.To)
}

func linkItem(v *fsm.View, from string, target topics.Identity, restored string) undoItem {
	to := topics.TopicName(target)
	if target != linktarget.Local(v.Graph, to) {
		to = proto.Identity(target).String()
	}
	item := undoItem{name: fmt.Sprintf("the link from %+q to %+q", from, to), restored: restored}
	if l := v.Graph.FindLink(from, target); l != nil {
		item.current = linkValue(l.Cost, l.Remote)
		item.withoutAddress = fmt.Sprint(l.Cost)
	}
	return item
}

func linkValue(cost int32, target *topics.Remote) string {
	if icelink.Is(target) {
		return fmt.Sprintf("%d at %+q", cost, icelink.Address(target))
	}
	return fmt.Sprint(cost)
}

func prefetchItem(v *fsm.View, o fsm.SetGroup) undoItem {
	item := undoItem{name: fmt.Sprintf("the group %+q of %+q", o.Name, o.Topic), restored: fmt.Sprint(o.Prefetch)}
	if v.Graph.HasGroup(o.Topic, o.Name) {
		item.current = fmt.Sprint(v.Graph.Prefetch(o.Topic, o.Name))
	}
	return item
}

func policyItem(v *fsm.View, pattern, restored string) undoItem {
	item := undoItem{name: fmt.Sprintf("the policy %+q", pattern), restored: restored}
	if i := slices.IndexFunc(v.Policies, func(p fsm.Policy) bool { return p.Pattern == pattern }); i >= 0 {
		item.current = v.Policies[i].String()
	}
	return item
}

func clusterItem(v *fsm.View, name, restored string) undoItem {
	item := undoItem{name: fmt.Sprintf("the cluster %+q", name), restored: restored}
	if peer, known := v.Cluster(name); known {
		item.current = clusterLine(peer)
	}
	return item
}

// relayItem returns the complete setting for an op without a message type, because that clears the exceptions too. The
// value of one type is the line that decides on it.
func relayItem(r fsm.Relay, o fsm.SetRelay) undoItem {
	if o.MType == nil {
		return undoItem{name: "the relay", current: strings.Join(relayLines(r), "\n"), restored: relayLine(o.On, nil)}
	}

	decidingLine := func(on bool) string {
		if on == r.All {
			return relayLine(on, nil)
		}
		return relayLine(on, o.MType)
	}
	name := fmt.Sprintf("the relay of message type %d", *o.MType)
	return undoItem{name: name, current: decidingLine(r.On(*o.MType)), restored: decidingLine(o.On)}
}

func grantItem(v *fsm.View, who, restored string) undoItem {
	item := undoItem{name: grantItemName(who), restored: restored}
	if permissions := v.Grants.Of(who); permissions != nil {
		item.current = GrantLine(permissions.Grant())
	}
	return item
}

func accessItems(v *fsm.View, o fsm.ChangeAccess) (all []undoItem) {
	for _, g := range o.Set {
		all = append(all, grantItem(v, g.Who, GrantLine(g)))
	}
	made := map[string]int64{}
	for _, t := range v.Tokens {
		made[access.Token(t.Name)] = t.Made
	}
	for _, who := range o.Drop {
		item := grantItem(v, who, "")
		if at, exists := made[who]; exists && item.current != "" { // a token that is added later relies on this limit
			item.current += fmt.Sprint(" for the token of ", at)
		}
		all = append(all, item)
	}
	if o.Default != "" {
		all = append(all, undoItem{name: defaultItemName, current: accessDefault(v), restored: o.Default})
	}
	return all
}

// itemValues returns the values of the existing items that ops would replace in v.
func itemValues(v *fsm.View, ops []fsm.Op) map[string]string {
	values := map[string]string{}
	for _, op := range ops {
		for _, item := range undoItems(v, op) {
			if item.current != "" {
				values[item.name] = item.current
			}
		}
	}
	return values
}

// changedLater reports whether an item is known to have a value that neither the change nor its undo gives it.
func (u *undoFile) changedLater(item undoItem) bool {
	if item.withoutAddress != "" && item.withoutAddress == u.left[item.name] {
		return false
	}
	return u.left != nil && item.current != u.left[item.name] && item.current != item.restored
}

// sparingLaterChanges returns the part of op that replaces only what the undone change left, or nil if there is none.
func (p *applyPlan) sparingLaterChanges(u *undoFile, op fsm.Op) fsm.Op {
	changed := map[string]bool{}
	for _, item := range undoItems(p.all, op) {
		if u.changedLater(item) {
			changed[item.name] = true
			p.warn("not undone: a later change concerns %s", item.name)
		}
	}
	if len(changed) == 0 {
		return op
	}
	o, divisible := op.(fsm.ChangeAccess)
	if !divisible {
		return nil
	}
	o.Set = slices.DeleteFunc(slices.Clone(o.Set), func(g access.Grant) bool { return changed[grantItemName(g.Who)] })
	o.Drop = slices.DeleteFunc(slices.Clone(o.Drop), func(who string) bool { return changed[grantItemName(who)] })
	if changed[defaultItemName] {
		o.Default = ""
	}
	return o
}
