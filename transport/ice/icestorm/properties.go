package icestorm

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"
)

// maxProperties is the largest properties file, in bytes.
const maxProperties = 1 << 20

// Properties holds the contents of a properties file for IceBox or for an IceStorm service.
type Properties struct {
	// Service is the prefix of the service's own properties. The default is IceStorm.
	Service string
	// Elsewhere is the file that the service's entry names with --Ice.Config, if any.
	Elsewhere string
	values    map[string]string
}

// ParseProperties parses an Ice properties file. Lines have the form NAME=VALUE, # begins a comment, and a backslash
// escapes #, =, white space and itself. Later lines override earlier ones. The arguments in the IceBox.Service.NAME
// entry are applied as properties too.
func ParseProperties(text []byte) (Properties, error) {
	if len(text) > maxProperties {
		return Properties{}, fmt.Errorf("the file has %d bytes, but the limit is %d", len(text), maxProperties)
	}
	if !utf8.Valid(text) {
		return Properties{}, fmt.Errorf("the file is not valid UTF-8")
	}
	p := Properties{values: map[string]string{}}
	number := 0
	for line := range strings.Lines(strings.TrimPrefix(string(text), "\ufeff")) {
		number++
		name, value, _, err := ParseProperty(strings.TrimRight(line, "\r\n"))
		if err != nil {
			return Properties{}, fmt.Errorf("line %d: %w", number, err)
		}
		if name != "" {
			p.values[name] = value
		}
	}
	p.findService()
	return p, nil
}

// ParseProperty parses one line of a properties file. name is empty for a blank line or a comment. assigned reports
// whether the line contains an unescaped =.
func ParseProperty(line string) (name, value string, assigned bool, err error) {
	var parts [2]strings.Builder
	part, kept := 0, [2]int{} // kept is each part's length without trailing white space
	for i := 0; i < len(line); i++ {
		b := line[i]
		escaped := b == '\\' && i+1 < len(line) && strings.IndexByte("\\#= \t", line[i+1]) >= 0
		switch {
		case escaped:
			i++
			b = line[i]
		case b == '#':
			i = len(line)
			continue
		case b == '=' && part == 0:
			part = 1
			continue
		case b == ' ' || b == '\t':
			if parts[part].Len() > 0 {
				parts[part].WriteByte(b)
			}
			continue
		}
		parts[part].WriteByte(b)
		kept[part] = parts[part].Len()
	}
	name, value = parts[0].String()[:kept[0]], parts[1].String()[:kept[1]]
	if name == "" && part == 1 {
		return "", "", false, fmt.Errorf("there is no name before the =")
	}
	return name, value, part == 1, nil
}

const serviceEntry, entryPointSuffix = "IceBox.Service.", ":createIceStorm"

// findService determines the service's name and applies the arguments of its IceBox entry.
func (p *Properties) findService() {
	p.Service = "IceStorm"
	for _, name := range p.names() {
		if service, ok := strings.CutSuffix(name, ".TopicManager.Endpoints"); ok && !strings.Contains(service, ".") {
			p.Service = service
			break
		}
	}
	for _, name := range p.names() {
		service, ok := strings.CutPrefix(name, serviceEntry)
		entry := strings.Fields(p.values[name])
		if !ok || len(entry) == 0 || !strings.HasSuffix(entry[0], entryPointSuffix) {
			continue
		}
		p.Service = service
		for _, arg := range entry[1:] {
			if key, value, ok := strings.Cut(strings.TrimPrefix(arg, "--"), "="); ok && strings.HasPrefix(arg, "--") {
				p.applyArg(key, value)
			}
		}
		return
	}
}

func (p *Properties) applyArg(key, value string) {
	if key == "Ice.Config" {
		p.Elsewhere = value
		return
	}
	p.values[key] = value
}

func (p *Properties) names() []string { return slices.Sorted(maps.Keys(p.values)) }

// Own returns the sorted names of the service's own properties, without their prefix.
func (p *Properties) Own() []string {
	var own []string
	for _, name := range p.names() {
		if rest, ok := strings.CutPrefix(name, p.Service+"."); ok && rest != "" {
			own = append(own, rest)
		}
	}
	return own
}

// Get returns one of the service's own properties, or "". As in Ice, an empty property counts as not set.
func (p *Properties) Get(name string) string { return p.values[p.Service+"."+name] }

// Global returns a property by its full name, or "" if it is not set.
func (p *Properties) Global(name string) string { return p.values[name] }

// Instance returns the category of the service's identities.
func (p *Properties) Instance() string {
	return cmp.Or(p.Get("InstanceName"), "IceStorm")
}
