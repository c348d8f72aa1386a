package fsm

import (
	"fmt"
	"net"
	"slices"
	"strings"

	"floe/routing"
)

// ControlPort is the default port on which the RMR library listens for route tables.
const ControlPort = "4561"

// ControlAddress returns the default control address of the RMR application that receives messages at endpoint.
func ControlAddress(endpoint string) string {
	host, _, err := net.SplitHostPort(endpoint)
	if err != nil {
		host = strings.Trim(endpoint, "[]")
	}
	return net.JoinHostPort(host, ControlPort)
}

// ListenerAddress returns an address for [View.Listeners]. It adds [ControlPort] if the address has no port.
func ListenerAddress(address string) string {
	if _, _, err := net.SplitHostPort(address); err != nil {
		return ControlAddress(address)
	}
	return address
}

// ChangeListeners edits [View.Listeners]. Adding a listed address is a no-op, and removing an unlisted one is refused.
type ChangeListeners struct {
	Add    []string `codec:"a,omitempty"`
	Remove []string `codec:"r,omitempty"`
}

// Kind implements [Op].
func (ChangeListeners) Kind() Kind { return KindChangeListeners }

func (o ChangeListeners) subject() string {
	const shown = 5
	var steps []string
	for _, address := range o.Add {
		steps = append(steps, "add "+address)
	}
	for _, address := range o.Remove {
		steps = append(steps, "remove "+address)
	}
	if more := len(steps) - shown; more > 0 {
		steps = append(steps[:shown], fmt.Sprintf("and %d more", more))
	}
	return strings.Join(steps, ", ")
}

func (o ChangeListeners) apply(d *draft) (Result, error) {
	own := d.ownListeners()
	for _, address := range o.Add {
		if err := routing.CheckOwner(address); err != nil {
			return Result{}, refusef(ErrRoutes, "invalid listener address: %v", err)
		}
		if node, is := own[address]; is {
			return Result{}, refusef(ErrRoutes, "%s belongs to node %s of this cluster", address, node)
		}
	}
	for _, address := range o.Remove {
		if !containsSorted(d.Listeners, address) {
			return Result{}, refusef(ErrRoutes, "%q is not in the list of listeners", address)
		}
	}
	removed := union(o.Remove, nil)
	list := slices.DeleteFunc(union(d.Listeners, o.Add), func(address string) bool { return containsSorted(removed, address) })
	if len(list) > MaxApps {
		return Result{}, refusef(ErrRoutes, "%d listeners exceed the limit of %d", len(list), MaxApps)
	}
	d.Listeners = list
	d.syncDialed()
	return Result{}, nil
}

// syncDialed ensures that d.Apps has one dialed app for each application in the RIC inventory and for each listener
// address, unless an app that registered itself has that name or address. It runs in the same command that adds the
// application, so no view has the application without its app.
func (d *draft) syncDialed() {
	programs := d.Routes.Facts.Programs()
	dialed := func(a App) bool { return a.Dialed }
	if d.Version < Version4 || len(programs)+len(d.Listeners) == 0 && !slices.ContainsFunc(d.Apps, dialed) {
		return
	}
	apps := slices.DeleteFunc(slices.Clone(d.Apps), dialed)
	names, addresses := map[string]bool{}, map[string]bool{}
	for _, a := range apps {
		names[a.Name], names[a.Endpoint()] = true, true
		for _, address := range a.Control {
			addresses[address] = true
		}
	}
	add := func(name, address string) {
		if names[name] || addresses[address] {
			return
		}
		names[name], addresses[address] = true, true
		a, known := d.App(name)
		if !known || !slices.Contains(a.Control, address) {
			a = App{Name: name, Control: []string{address}, Serial: d.at, Assigned: d.at, Dialed: true}
		}
		apps = append(apps, a)
	}
	for _, endpoint := range programs {
		add(endpoint, ControlAddress(endpoint))
	}
	for _, address := range d.Listeners {
		add(address, address)
	}
	slices.SortFunc(apps, func(a, b App) int { return strings.Compare(a.Name, b.Name) })
	d.Apps = apps
}
