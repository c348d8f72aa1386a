package server

import (
	"fmt"
	"slices"
	"strings"
)

// ReloadRemedy ends a problem about a change that a reload cannot apply.
const ReloadRemedy = "restart floe to apply that, or undo the change and reload"

// CheckReload returns the status problem of a node that runs with c, and whose reload has found next. It returns "" if
// both admit clients by the same settings. Only a start applies those.
func (c Config) CheckReload(next Config) string {
	inForce, _ := readOptions(c) // the node has started with it
	wanted, err := readOptions(next)
	if err != nil {
		return CannotStart(err)
	}

	changes := inForce.accessChanges(wanted)
	if len(changes) == 0 {
		return ""
	}
	return fmt.Sprintf("this node still admits clients by the settings of its start (%s); %s",
		strings.Join(changes, "; "), ReloadRemedy)
}

// CannotStart returns the status problem of a node whose reload has found an invalid configuration. That may be meant to
// admit fewer clients, but a restart is no remedy.
func CannotStart(err error) string {
	reason := strings.ReplaceAll(err.Error(), "\n", "; ")
	return "the reloaded configuration cannot start this node; correct it and reload: " + reason
}

// accessChanges describes how next differs from o in the settings that admit clients.
func (o *options) accessChanges(next *options) (changes []string) {
	var addresses, ranges, security []string // names of listeners
	for _, name := range ListenerNames {
		before, after := o.accessTo(name), next.accessTo(name)
		if !slices.Equal(before.addresses, after.addresses) {
			addresses = append(addresses, name)
		}
		if len(before.addresses) == 0 || len(after.addresses) == 0 {
			continue // the other settings of a listener that is off have no effect
		}

		if !slices.Equal(before.ranges, after.ranges) {
			ranges = append(ranges, name)
		}
		if before.hasTLS != after.hasTLS || before.requiresCertificate != after.requiresCertificate {
			security = append(security, name)
		}
	}

	if len(addresses) > 0 {
		changes = append(changes, "the addresses have changed for "+strings.Join(addresses, ", "))
	}
	if len(ranges) > 0 {
		changes = append(changes, "allow-from has changed for "+strings.Join(ranges, ", "))
	}
	if len(security) > 0 {
		changes = append(changes, "TLS has changed for "+strings.Join(security, ", "))
	}

	if withoutSpaces(o.IceAllow) != withoutSpaces(next.IceAllow) {
		changes = append(changes, "ice-allow has changed")
	}
	if withoutSpaces(o.RMRAllow) != withoutSpaces(next.RMRAllow) {
		changes = append(changes, "rmr-allow has changed")
	}
	if !slices.Equal(sortedSet(o.NATS.Origins), sortedSet(next.NATS.Origins)) {
		changes = append(changes, "nats-ws-origins has changed")
	}
	return changes
}

// listenerAccess holds the settings by which a listener admits clients. Its lists are sorted, and have no repeats.
type listenerAccess struct {
	addresses           []string
	ranges              []string
	hasTLS              bool // by --tls-cert; a listener for Ice has TLS always or never
	requiresCertificate bool
}

func (o *options) accessTo(name string) listenerAccess {
	var ranges []string
	for _, p := range o.allowList(name) {
		ranges = append(ranges, p.Masked().String())
	}

	return listenerAccess{
		addresses:           sortedSet(o.addressesWithAdmin(name)),
		ranges:              sortedSet(ranges),
		hasTLS:              (name == "peer" || name == "http" || isNATS(name)) && o.encrypted(name),
		requiresCertificate: usesIceTLS(name) && o.requiresCertificate(o.IceService.Communicator, name),
	}
}

// addressesWithAdmin is like addresses, but includes the endpoints of the Ice admin object and the service manager.
func (o *options) addressesWithAdmin(name string) []string {
	all := o.addresses(name)
	if o.IceAdmin == nil {
		return all
	}

	for _, e := range slices.Concat(o.IceAdmin.Object.Endpoints, o.IceAdmin.Manager.Endpoints) {
		if IceListener(e.Type) == name {
			all = append(all, o.addressOf(e))
		}
	}
	return all
}

func sortedSet(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }

func withoutSpaces(rules string) string { return strings.Join(strings.Fields(rules), "") }

func (o *options) reloadProblems() []string {
	if o.ReloadProblem == nil {
		return nil
	}
	return unlessEmpty(o.ReloadProblem())
}
