package proto

import (
	"fmt"
	"strings"
)

// Identity names an object. A null proxy has the zero Identity.
type Identity struct {
	Name, Category string
}

// String returns "category/name", or "name" if there is no category, with Ice's escapes.
func (id Identity) String() string {
	if id.Category == "" {
		return escape(id.Name, '/')
	}
	return escape(id.Category, '/') + "/" + escape(id.Name, '/')
}

// ParseIdentity reverses Identity.String. It rejects a second unescaped '/', control characters and malformed escapes.
// It accepts a category with an empty name, which ParseProxy does not.
func ParseIdentity(s string) (Identity, error) {
	slash := -1
	for i := range len(s) {
		if s[i] != '/' || escaped(s, i) {
			continue
		}
		if slash >= 0 {
			return Identity{}, fmt.Errorf("identity %q: unescaped '/' in identity", s)
		}
		slash = i
	}
	category, name := "", s
	if slash >= 0 {
		category, name = s[:slash], s[slash+1:]
	}
	return unescapeIdentity(s, category, name)
}

func unescapeIdentity(whole, category, name string) (id Identity, err error) {
	if id.Category, err = unescape(category, '/'); err != nil {
		return Identity{}, fmt.Errorf("identity %q: category: %w", whole, err)
	}
	if id.Name, err = unescape(name, '/'); err != nil {
		return Identity{}, fmt.Errorf("identity %q: name: %w", whole, err)
	}
	return id, nil
}

// escaped reports whether an odd number of backslashes precedes s[i].
func escaped(s string, i int) bool {
	return (i-len(strings.TrimRight(s[:i], `\`)))%2 == 1
}
