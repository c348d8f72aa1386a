package config

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strings"
)

// Input specifies the sources of a configuration.
type Input struct {
	// Args are command-line properties, such as --Ice.Config=FILE.
	Args []string
	// Files lists the files to read if Args name none, as ICE_CONFIG does.
	Files string
	// LookUp resolves the host of a listener. If nil, names stay unresolved.
	LookUp func(host string) ([]netip.Addr, error)
	// Decode converts the content of a file to UTF-8. If nil, files are read as UTF-8.
	Decode func(content string) string
}

const servicePrefix = "IceBox.Service."

// loader collects the properties of IceBox and of each service.
type loader struct {
	Input
	plan     Plan
	files    map[string][]*Entry
	args     []*Entry
	box      scope
	services []*scope
}

// scope is the configuration of one communicator.
type scope struct {
	properties
	// name is the service's name, and prefix is the prefix of its own properties, including the dot.
	name, prefix string
	from         *Entry // see Service.From
	version      Version
	lookUp       func(string) ([]netip.Addr, error)
}

// Load reads a configuration. It fails if a file cannot be read or there is no IceStorm service. [Plan.Err] reports
// problems with individual properties.
func Load(in Input) (*Plan, error) {
	l := &loader{Input: in, files: map[string][]*Entry{}, box: scope{properties: properties{}, lookUp: in.LookUp}}
	var err error
	if l.args, err = parseArgs("", 0, in.Args); err != nil {
		return nil, err
	}
	entries, err := l.read(l.args, in.Files)
	if err != nil {
		return nil, err
	}
	var files []string
	for _, e := range entries {
		l.box.add(e)
		if e.File != "" && !slices.Contains(files, e.File) {
			files = append(files, e.File)
		}
	}
	l.plan.Files = strings.Join(files, ",")
	if err := l.findServices(); err != nil {
		return nil, err
	}
	l.box.version = l.services[0].version // a process has one Ice run time
	l.classify()
	for _, s := range l.services {
		l.plan.Services = append(l.plan.Services, s.service())
		s.explainVersion()
	}
	l.planAdmin()
	l.planProcess()
	return &l.plan, nil
}

// read returns the entries of the configuration files, followed by args. It reads the files that an Ice.Config entry in
// args names or, without such an entry, the files in the list parameter.
func (l *loader) read(args []*Entry, list string) ([]*Entry, error) {
	from := &Entry{}
	for _, e := range args {
		if e.Name == "Ice.Config" {
			e.Mark(Honoured, "names the files to read")
			from, list = e, e.Value
			if list == "" || list == "1" {
				list = l.Files
			}
		}
	}
	paths, err := splitWords(list, ",")
	if _, missing := os.Stat(list); missing == nil || err != nil {
		paths = []string{list}
	}
	var entries []*Entry
	for _, path := range paths {
		path = from.locate(strings.TrimSpace(path))
		if _, seen := l.files[path]; !seen {
			if l.files[path], err = readFile(path, l.Decode); err != nil {
				return nil, from.wrapError(err)
			}
			l.plan.Entries = append(l.plan.Entries, l.files[path]...)
		}
		entries = append(entries, l.files[path]...)
	}
	l.plan.Entries = append(l.plan.Entries, args...)
	return append(entries, args...), nil
}

// wrapError prefixes err with the entry's location, if the entry comes from a file.
func (e *Entry) wrapError(err error) error {
	if e.File == "" {
		return err
	}
	return fmt.Errorf("%s: %s: %w", e.Where(), e.Name, err)
}

func (l *loader) findServices() error {
	for _, e := range l.box.under(servicePrefix) {
		words, err := splitWords(e.Value, " \t")
		if err != nil {
			return e.wrapError(err)
		}
		if len(words) == 0 || !strings.HasSuffix(words[0], ":createIceStorm") {
			l.plan.Others = append(l.plan.Others, e)
		} else if err := l.loadService(e, words[1:]); err != nil {
			return err
		}
	}
	if len(l.services) == 0 { // this may be a service's own file, which has no IceBox entry
		for _, name := range l.box.serviceNames() {
			s := &scope{l.box.properties, name, name + ".", l.box.under(name + ".")[0], ice37, l.LookUp}
			s.version = s.findVersion()
			l.services = append(l.services, s)
		}
	}
	source := cmp.Or(strings.Join(slices.Sorted(maps.Keys(l.files)), ", "), "command line")
	switch {
	case len(l.services) > 0:
		return nil
	case len(l.plan.Entries) == 0:
		return fmt.Errorf("%s: the file is empty or has only comments", source)
	}
	return fmt.Errorf("%s: no IceStorm service: expected IceBox.Service.NAME=...:createIceStorm or NAME.TopicManager.Endpoints", source)
}

// loadService applies a service's properties in IceBox's order: inherited properties, the service's files, the
// arguments of its entry, and finally the process's arguments that begin with the service's name.
func (l *loader) loadService(entry *Entry, words []string) error {
	name := strings.TrimPrefix(entry.Name, servicePrefix)
	args, err := parseArgs(entry.File, entry.Line, words)
	if err != nil {
		return err
	}
	own, err := l.read(args, "")
	if err != nil {
		return err
	}
	// A service without its own file always inherits, because its properties can only be in IceBox's file.
	inherit := l.box.number("IceBox.InheritProperties", 0) > 0 || len(own) == len(args)
	s := &scope{properties{}, name, name + ".", entry, ice37, l.LookUp}
	for _, e := range l.box.properties {
		if inherit && !strings.HasPrefix(e.Name, "Ice.Admin.") || strings.HasPrefix(e.Name, floePrefix) {
			s.add(e)
		}
	}
	for _, e := range own {
		s.add(e)
	}
	for _, e := range l.args {
		if strings.HasPrefix(e.Name, s.prefix) || strings.HasPrefix(e.Name, floePrefix) {
			s.add(e)
		}
	}
	s.version = s.findVersion()
	s.choosePrefix()
	l.services = append(l.services, s)
	return nil
}

// configures reports whether any property of a service begins with name.
func (p properties) configures(name string) bool {
	return slices.ContainsFunc(p.under(name+"."), func(e *Entry) bool {
		rest := e.Name[len(name)+1:]
		return !strings.HasPrefix(rest, "TopicManager.Proxy") && serviceRow(e.Name, name+".") != nil
	})
}

var serviceProperty = regexp.MustCompile(`^(.+)\.(TopicManager\.Endpoints|Publish\.Endpoints|Flush\.Timeout|Discard\.Interval|Send\.QueueSizeMax)$`)

// serviceNames infers the services of a file that has no IceBox entry.
func (p properties) serviceNames() []string {
	var listening, others []string
	if p.configures("IceStorm") {
		others = append(others, "IceStorm")
	}
	for _, e := range p.under("") {
		if m := serviceProperty.FindStringSubmatch(e.Name); m != nil && m[2] == "TopicManager.Endpoints" {
			listening = append(listening, m[1])
		} else if m != nil {
			others = append(others, m[1])
		}
	}
	if len(listening) > 0 {
		return listening
	}
	return others[:min(1, len(others))]
}
