// Package sender finds the RMR application that a user means by HOST:PORT. The RMR library matches routes by its own
// name and IP address, whatever name floe has for it. A request for a table reveals both, and so does an acknowledgement.
package sender

import (
	"fmt"
	"net"
	"slices"

	"floe/fsm"
	"floe/routing"
	"floe/transport/http/api"
	"floe/transport/internal/appaddr"
)

// Match is a sender with the names by which routes can refer to it.
type Match struct {
	routing.Sender
	Record fsm.App  // the record through which it gets its tables; zero if there is none
	Notes  []string // human-readable remarks on its identity
}

// process is what is known about the process that a record leads to.
type process struct {
	record      fsm.App
	name, ip    string // without a port
	port        string // the data port, or "" if it is unknown
	unreachable bool
}

// Resolve identifies a sender by its name, or by its IP address and data port. statuses may be incomplete.
func Resolve(v *fsm.View, statuses []api.App, given string) Match {
	byName := make(map[string]api.App, len(statuses))
	for _, status := range statuses {
		byName[status.Name] = status
	}

	record, isRecord := v.App(given)
	unknown := Match{Sender: routing.Sender{Source: given, Address: given}, Record: record}
	if appaddr.IsListener(record) {
		unknown.Notes = []string{given + " is a control address: name the sender with the port on which it receives messages"}
		return unknown
	}

	host, port, err := net.SplitHostPort(fsm.App{Name: given}.Endpoint())
	if err != nil {
		return unknown
	}

	// A name needs no search while its application runs. An address does, because it may have a new holder.
	if isRecord {
		p := observed(v, byName, record)
		isReplica := given != record.Endpoint()
		if record.Dialed || isReplica || p.rank() == runsOnPort && net.ParseIP(host) == nil {
			return p.match(host, port)
		}
	}

	found := candidates(v, byName, host, port)
	switch {
	case len(found) > 0 && newestStandsForAll(found):
		return found[len(found)-1].match(host, port)
	case isRecord:
		return recorded(record).match(host, port)
	case len(found) > 0:
		unknown.Notes = []string{"several applications may be " + given + ", so entries for their other names and addresses are left out"}
	}
	return unknown
}

// recorded returns the process that a record describes.
func recorded(a fsm.App) process {
	p := process{record: a}
	p.name, p.port, _ = net.SplitHostPort(a.Endpoint())
	p.ip, _ = appaddr.IPs(a)
	if appaddr.IsListener(a) {
		p.port = ""
	}
	return p
}

// observed returns the process that acknowledges a record's tables, or else the one that the record describes.
func observed(v *fsm.View, statuses map[string]api.App, a fsm.App) process {
	p := recorded(a)
	status := statuses[a.Name]
	if status.State == "unreachable" && status.Source == "" {
		p.unreachable = true
		return p
	}

	if alias, known := v.App(status.Alias); known && status.Source == "" {
		mirrored := recorded(alias)
		p.name = mirrored.name
		p.ip = mirrored.ip
		status = statuses[alias.Name]
	}

	name := appaddr.Host(status.Source)
	if name == "" {
		return p
	}
	if !a.Dialed && name != p.name {
		p.port = "" // another application has the address now, and acknowledgements have only its control port
	}
	p.name = name
	if ip := appaddr.Host(status.SourceIP); net.ParseIP(ip) != nil { // with RMR_SRC_NAMEONLY, it is the name
		p.ip = ip
	}
	return p
}

// The ranks order the processes that may be a sender, from the least to the most likely.
const (
	stopped = iota
	runsOnHost
	runsOnPort
)

func (p process) rank() int {
	switch {
	case p.unreachable:
		return stopped
	case p.port == "":
		return runsOnHost
	}
	return runsOnPort
}

func (p process) mayBe(host, port string) bool {
	isDialedThere := p.record.Dialed && appaddr.Host(p.record.Name) == host
	hasHost := p.name == host || p.ip == host || isDialedThere
	return host != "" && hasHost && (p.port == port || p.port == "")
}

// candidates returns the processes of the highest rank that may be host:port, oldest first.
func candidates(v *fsm.View, statuses map[string]api.App, host, port string) (found []process) {
	best := stopped
	for _, a := range appaddr.OldestFirst(v.Apps) {
		if p := observed(v, statuses, a); p.mayBe(host, port) {
			found = append(found, p)
			best = max(best, p.rank())
		}
	}
	return slices.DeleteFunc(found, func(p process) bool { return p.rank() < best })
}

// newestStandsForAll reports whether each process has the names of the last one, or has left its address to it.
func newestStandsForAll(found []process) bool {
	newest := found[len(found)-1]
	for _, p := range found {
		sameNames := p.name == newest.name && p.ip == newest.ip
		if !sameNames && !appaddr.Succeeds(newest.record, p.record) {
			return false
		}
	}
	return true
}

// match returns p as the sender that the user has called host:port.
func (p process) match(host, port string) Match {
	m := Match{Record: p.record}
	m.Source = net.JoinHostPort(p.name, port)
	if p.ip != "" {
		m.Address = net.JoinHostPort(p.ip, port)
	}

	given := net.JoinHostPort(host, port)
	switch {
	case host != p.name && host != p.ip:
		m.Notes = []string{fmt.Sprintf("the application at %s calls itself %s, so entries for %[1]s do not apply to it; "+
			"if they should, start it with RMR_SRC_ID=%[3]s", given, m.Source, host)}
	case p.port == "":
		m.Notes = []string{fmt.Sprintf("the sender is taken to be %s, which gets the tables for %s", m.Source, p.record.Name)}
	}
	return m
}
