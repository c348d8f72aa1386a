package config

import (
	"cmp"
	"os/user"
)

// planProcess reads the properties that concern the whole process.
func (l *loader) planProcess() {
	p := &l.plan
	p.PrintPID, p.IgnoreHangup = l.box.number("Ice.PrintProcessId", 0) > 0, l.box.number("Ice.Nohup", 1) > 0
	p.Stdout, p.Log = l.outputFile("Ice.StdOut"), l.outputFile("Ice.LogFile", "Ice.StdErr")
	for _, e := range l.everywhere("Ice.ChangeUser") {
		if u, err := user.Current(); err != nil || u.Username != e.Value {
			e.Mark(Refused, "floe does not change its user; start it as %s", e.Value)
		}
	}
	var sharing []*Entry
	for _, s := range l.services {
		if s.number("Ice.PrintAdapterReady", 0) > 0 {
			p.Ready = append(p.Ready, s.prefix+"TopicManager", s.prefix+"Publish")
		}
	}
	for _, e := range l.box.under(sharedPrefix) {
		if l.box.number(e.Name, 0) > 0 && l.box.text(servicePrefix+e.Name[len(sharedPrefix):]) != "" {
			sharing = append(sharing, e)
		}
	}
	if len(sharing) > 1 {
		sharing[1].Mark(Refused, "services cannot share properties this way; use IceBox.InheritProperties")
	}
	if name := l.box.text("IceBox.PrintServicesReady"); name != "" {
		p.Ready = append(p.Ready, name)
	}
}

const sharedPrefix = "IceBox.UseSharedCommunicator."

// everywhere returns the entries of a property in IceBox and in each service.
func (l *loader) everywhere(name string) []*Entry {
	var found []*Entry
	for _, s := range append([]*scope{&l.box}, l.services...) {
		if e := s.properties[name]; e != nil {
			found = append(found, e)
		}
	}
	return found
}

// outputFile returns the first entry that sets one of the named properties, or nil. Entries with a different value are
// marked as unsupported.
func (l *loader) outputFile(names ...string) (first *Entry) {
	for _, name := range names {
		for _, e := range l.everywhere(name) {
			first = cmp.Or(first, e)
			if e.Value != first.Value {
				e.Mark(Unsupported, "this output goes to %s", first.Value)
			}
		}
	}
	return first
}
