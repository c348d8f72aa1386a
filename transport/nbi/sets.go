package nbi

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"floe/routing"
	"floe/routing/derive"
	"floe/transport/nbi/internal/inventory"
)

// response is a manager's decoded list. The zero value stands for no response.
type response struct {
	list    inventory.List
	xapps   []derive.XApp // only from appmgr
	skipped []string      // why invalid items were left out
}

// itemsOf returns the part of the inventory that a change of kind part replaces.
func itemsOf(f *derive.Facts, part derive.Kind) inventory.Items {
	items, active := inventory.Items{}, inventory.Record{State: derive.Active}
	switch part {
	case derive.SetXApps:
		for it := range instancesOf(f.XApps()) {
			items[it] = active
		}
	case derive.SetE2Ts:
		for _, address := range f.E2TAddresses() {
			items[derive.Item{Kind: derive.E2TItem, Endpoint: address}] = active
		}
		for ran, owner := range f.State().MEIDs.All() {
			items[derive.Item{Kind: derive.RANItem, RAN: ran, Endpoint: owner}] = active
		}
	case derive.SetSubscriptions:
		for _, sub := range f.Subscriptions() {
			for _, endpoint := range sub.Endpoints {
				items[subscriberItem(sub.SubID, endpoint)] = active
			}
		}
	}
	for _, e := range f.Exceptions() {
		if e.Item.Kind.Part() == part {
			items[e.Item] = inventory.Record{State: e.State, Since: e.Since}
		}
	}
	return items
}

func xappItem(endpoint string) derive.Item {
	return derive.Item{Kind: derive.XAppItem, Endpoint: endpoint}
}

func subscriberItem(id int32, endpoint string) derive.Item {
	return derive.Item{Kind: derive.SubscriptionItem, SubID: id, Endpoint: endpoint}
}

func instancesOf(xapps []derive.XApp) inventory.List {
	list := inventory.List{}
	for _, x := range xapps {
		for _, in := range x.Instances {
			list[xappItem(in.Endpoint())] = true
		}
	}
	return list
}

// changeTo returns the change that replaces a part of the inventory f with items.
func changeTo(f *derive.Facts, part derive.Kind, items inventory.Items, r response) derive.Change {
	c := derive.Change{Kind: part, Base: f.Mark(part)}
	if part == derive.SetXApps {
		c.XApps = mergeXApps(f.XApps(), r, items)
	}
	instances, rans := instancesOf(c.XApps), map[string][]string{}
	for _, it := range slices.SortedFunc(maps.Keys(items), derive.Item.Compare) {
		state := items[it].State
		if it.Kind == derive.XAppItem && state.Held() && !instances[it] {
			continue // the instance has moved to another endpoint
		}
		if state.Exceptional() {
			c.Exceptions = append(c.Exceptions, derive.Exception{Item: it, State: state, Since: items[it].Since})
		}
		switch {
		case !state.Held():
		case it.Kind == derive.E2TItem:
			c.E2Ts = append(c.E2Ts, derive.E2T{Address: it.Endpoint})
		case it.Kind == derive.RANItem && state != derive.Withheld:
			rans[it.Endpoint] = append(rans[it.Endpoint], it.RAN)
		case it.Kind == derive.SubscriptionItem:
			c.Subscriptions = append(c.Subscriptions, derive.Subscription{SubID: it.SubID, Endpoints: []string{it.Endpoint}})
		}
	}
	for _, owner := range slices.Sorted(maps.Keys(rans)) {
		c.Owners = append(c.Owners, derive.E2T{Address: owner, RANs: rans[owner]})
	}
	return c
}

func readXApps(text []byte) (response, error) {
	xapps, err := xappList(text)
	if err != nil {
		return response{}, err
	}
	return response{list: instancesOf(xapps), xapps: xapps}, nil
}

func readE2Ts(text []byte) (response, error) {
	var list []struct {
		Address *string  `json:"e2tAddress"`
		RANs    []string `json:"ranNames"`
	}
	if err := decodeArray(text, &list); err != nil {
		return response{}, err
	}
	r := response{list: inventory.List{}}
	owners := map[string]string{} // of two E2Ts that list a RAN, the later one wins
	for i, t := range list {
		if t.Address == nil {
			return response{}, fmt.Errorf("E2T %d has no e2tAddress", i+1)
		}
		if err := routing.CheckOwner(*t.Address); err != nil {
			return response{}, fmt.Errorf("E2T %d: %w", i+1, err)
		}
		r.list[derive.Item{Kind: derive.E2TItem, Endpoint: *t.Address}] = true
		for _, ran := range t.RANs {
			if err := routing.CheckMEID(ran); err != nil {
				r.skipped = append(r.skipped, err.Error())
				continue
			}
			owners[ran] = *t.Address
		}
	}
	for ran, owner := range owners {
		r.list[derive.Item{Kind: derive.RANItem, RAN: ran, Endpoint: owner}] = true
	}
	return r, nil
}

func readSubscriptions(text []byte) (response, error) {
	var list []struct {
		ID        *int32   `json:"SubscriptionId"`
		Endpoints []string `json:"ClientEndpoint"`
	}
	if err := decodeArray(text, &list); err != nil {
		return response{}, err
	}
	r := response{list: inventory.List{}}
	for i, sub := range list {
		if sub.ID == nil {
			return response{}, fmt.Errorf("subscription %d has no SubscriptionId", i+1)
		}
		if *sub.ID < 0 {
			return response{}, fmt.Errorf("subscription %d has the id %d", i+1, *sub.ID)
		}
		for _, endpoint := range sub.Endpoints {
			if err := checkXApp(endpoint); err != nil {
				r.skipped = append(r.skipped, err.Error())
				continue
			}
			r.list[subscriberItem(*sub.ID, endpoint)] = true
		}
	}
	return r, nil
}

func checkXApp(endpoint string) error {
	if _, topic := routing.Topic(endpoint); topic {
		return errors.New("a topic cannot be an xApp")
	}
	return routing.CheckEndpoint(endpoint)
}
