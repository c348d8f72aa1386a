package slice

import (
	"fmt"
	"slices"
	"strings"
)

// classIndex finds the classes of all files.
type classIndex struct {
	byID      map[string][]*definition // the distinct classes of each type id, and of each compact id in decimal
	fullNames map[string][]string      // the type ids for each name without its modules
}

func newClassIndex() classIndex {
	return classIndex{
		byID:      map[string][]*definition{anyClass.name: {anyClass}},
		fullNames: map[string][]string{unscoped(anyClass.name): {anyClass.name}},
	}
}

// addName lets qualify find a class. It must be called before the class is added to byID.
func (x classIndex) addName(class *definition) {
	if len(x.byID[class.name]) == 0 {
		short := unscoped(class.name)
		x.fullNames[short] = append(x.fullNames[short], class.name)
	}
}

func unscoped(name string) string { return name[strings.LastIndexByte(name, ':')+1:] }

// find returns the class of a type id or compact id, or nil.
func (x classIndex) find(id []byte) (*definition, error) {
	all := x.byID[string(id)]
	if len(all) == 0 {
		return nil, nil
	}
	if len(all) > 1 {
		return nil, fmt.Errorf("the class %s is ambiguous: the Slice files define it differently", string(id))
	}
	return all[0], nil
}

// qualify returns the type id for a name that does not start with "::". Modules may be left out if only one class
// matches.
func (x classIndex) qualify(name string) (string, error) {
	name = "::" + name
	if len(x.byID[name]) > 0 {
		return name, nil
	}

	var matches []string
	for _, full := range x.fullNames[unscoped(name)] {
		if strings.HasSuffix(full, name) {
			matches = append(matches, full)
		}
	}
	switch len(matches) {
	case 0:
		return name, nil
	case 1:
		return matches[0], nil
	}
	slices.Sort(matches)
	return "", fmt.Errorf(`"@type" is ambiguous: write %.300s`, strings.Join(matches, " or "))
}
