package nbi

import (
	"net"
	"slices"
	"strings"

	"floe/fsm"
	"floe/routing"
)

// maxPartners limits the other receivers that are probed on behalf of one application.
const maxPartners = 32

// sharedRoutes holds the receivers of each route that has several, because scanning a large table is slow.
type sharedRoutes struct {
	table     *routing.Table
	receivers map[string][]string // the keys only serve to merge equal lists
}

// partners maps each known application that shares a route to other receivers of its routes.
func (s *sharedRoutes) partners(v *fsm.View) map[string][]string {
	known := knownApplications(v)
	if len(known) == 0 {
		return nil
	}
	s.update(v.Routes.State().Table)
	all := map[string][]string{}
	for _, receivers := range s.receivers {
		for _, endpoint := range receivers {
			if known[endpoint] {
				all[endpoint] = addPartners(all[endpoint], receivers, endpoint)
			}
		}
	}
	return all
}

func addPartners(partners, receivers []string, self string) []string {
	for _, other := range receivers {
		if len(partners) < maxPartners && other != self && !slices.Contains(partners, other) {
			partners = append(partners, other)
		}
	}
	return partners
}

func (s *sharedRoutes) update(table *routing.Table) {
	if table == s.table {
		return
	}
	s.table = table
	s.receivers = map[string][]string{}
	for e := range table.Unsorted() {
		if len(e.Groups) > 1 || len(e.Groups) == 1 && len(e.Groups[0]) > 1 {
			s.add(slices.DeleteFunc(slices.Concat(e.Groups...), isTopic))
		}
	}
}

func (s *sharedRoutes) add(endpoints []string) {
	slices.Sort(endpoints)
	if distinct := slices.Compact(endpoints); len(distinct) > 1 {
		s.receivers[strings.Join(distinct, ",")] = distinct
	}
}

func isTopic(receiver string) bool {
	_, is := routing.Topic(receiver)
	return is
}

// knownApplications returns the data endpoints of the applications that floe has to reach anyway. Any other endpoint may
// be reachable only by its senders, so a failed probe would prove nothing. An unreachable application stays known after
// its registration has expired.
func knownApplications(v *fsm.View) map[string]bool {
	known, facts := map[string]bool{}, v.Routes.Facts
	for _, endpoint := range slices.Concat(facts.Programs(), facts.Unreachable()) {
		known[endpoint] = true
	}
	for _, a := range v.Apps {
		known[a.Endpoint()] = true
		_, port, _ := net.SplitHostPort(a.Endpoint())
		for _, control := range a.Control {
			host, _, _ := net.SplitHostPort(control)
			known[net.JoinHostPort(host, port)] = true
		}
	}
	return known
}
