package derive

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"

	"floe/routing"
)

// XApp is an application as the application manager lists it.
type XApp struct {
	Name      string     `codec:"n" json:"name"`
	Status    string     `codec:"s,omitempty" json:"status"`
	Version   string     `codec:"v,omitempty" json:"version"`
	Instances []Instance `codec:"i,omitempty" json:"instances"`
}

// Instance is a running copy of an xApp.
type Instance struct {
	Name     string   `codec:"n,omitempty" json:"name"`
	Status   string   `codec:"s,omitempty" json:"status"`
	IP       string   `codec:"a,omitempty" json:"ip"`         // address or host name
	Port     uint16   `codec:"p,omitempty" json:"port"`       // RMR data port
	Tx       []string `codec:"t,omitempty" json:"txMessages"` // names of messages it sends
	Rx       []string `codec:"r,omitempty" json:"rxMessages"` // names of messages it receives
	Policies []int32  `codec:"l,omitempty" json:"policies"`   // A1 policy types it supports
}

// Endpoint returns the host:port at which the instance receives messages.
func (i Instance) Endpoint() string { return Endpoint(i.IP, i.Port) }

func (i Instance) equal(o Instance) bool {
	return i.Name == o.Name && i.Status == o.Status && i.IP == o.IP && i.Port == o.Port &&
		slices.Equal(i.Tx, o.Tx) && slices.Equal(i.Rx, o.Rx) && slices.Equal(i.Policies, o.Policies)
}

func (x XApp) equal(o XApp) bool {
	return x.Name == o.Name && x.Status == o.Status && x.Version == o.Version &&
		slices.EqualFunc(x.Instances, o.Instances, Instance.equal)
}

// ownXApps returns a sorted deep copy of list. Sorting makes the routes deterministic: the application manager lists
// xApps in arbitrary order, and in some rules the last xApp wins.
func ownXApps(list []XApp) []XApp {
	list = clone(list)
	for i := range list {
		list[i].Instances = clone(list[i].Instances)
		for j := range list[i].Instances {
			in := &list[i].Instances[j]
			in.Tx, in.Rx, in.Policies = sorted(in.Tx), sorted(in.Rx), sorted(in.Policies)
		}
		slices.SortStableFunc(list[i].Instances, func(a, b Instance) int {
			return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.Endpoint(), b.Endpoint()))
		})
	}
	slices.SortStableFunc(list, func(a, b XApp) int { return strings.Compare(a.Name, b.Name) })
	return list
}

// sorted returns a sorted copy of list without duplicates, or nil if it is empty.
func sorted[T cmp.Ordered](list []T) []T {
	list = clone(list)
	slices.Sort(list)
	return slices.Compact(list)
}

// Endpoint returns host:port, with brackets around an IPv6 address.
func Endpoint(host string, port uint16) string {
	if strings.Contains(host, ":") && host[0] != '[' {
		host = "[" + host + "]"
	}
	return host + ":" + strconv.Itoa(int(port))
}

// checkProgram returns an error unless endpoint is a valid address for an application. A topic is not.
func checkProgram(endpoint string) error {
	if _, topic := routing.Topic(endpoint); topic {
		return errors.New("a topic is no program")
	}
	return routing.CheckEndpoint(endpoint)
}
