package routing

import (
	"encoding/binary"
	"strings"
)

// maxInterned limits the number of interned lists. A table with more distinct lists has few duplicates anyway.
const maxInterned = 32768

// interner deduplicates the endpoint and sender lists of entries. It validates each distinct list once, and copies it
// so that entries do not retain the parsed text.
type interner struct {
	ofGroups, ofSenders map[string][][]string
	names               map[string]string
	key                 []byte
}

func newInterner() interner {
	return interner{ofGroups: map[string][][]string{}, ofSenders: map[string][][]string{}, names: map[string]string{}}
}

// groups validates an entry's groups and returns the interned copy.
func (c *interner) groups(byMEID bool, groups [][]string) ([][]string, error) {
	if byMEID || len(groups) == 0 {
		return nil, checkGroups(byMEID, groups)
	}
	return c.intern(groups, c.ofGroups, func(groups [][]string) error { return checkGroups(false, groups) })
}

// senders validates an entry's senders and returns the interned copy.
func (c *interner) senders(senders []string) ([]string, error) {
	if len(senders) == 0 {
		return nil, nil
	}
	own, err := c.intern([][]string{senders}, c.ofSenders, func(lists [][]string) error { return checkSenders(lists[0]) })
	if err != nil {
		return nil, err
	}
	return own[0], nil
}

func (c *interner) intern(lists [][]string, known map[string][][]string, check func([][]string) error) ([][]string, error) {
	c.setKey(lists)
	if own, found := known[string(c.key)]; found {
		return own, nil
	}
	if err := check(lists); err != nil {
		return nil, err
	}
	own := make([][]string, len(lists))
	for i, l := range lists {
		own[i] = c.list(l)
	}
	if len(known) < maxInterned {
		known[string(c.key)] = own
	}
	return own, nil
}

// setKey sets c.key to an unambiguous encoding of lists.
func (c *interner) setKey(lists [][]string) {
	c.key = c.key[:0]
	for _, l := range lists {
		c.key = binary.AppendUvarint(c.key, uint64(len(l)))
		for _, name := range l {
			c.key = append(binary.AppendUvarint(c.key, uint64(len(name))), name...)
		}
	}
}

func (c *interner) list(names []string) []string {
	list := make([]string, len(names))
	for i, n := range names {
		own, known := c.names[n]
		if !known {
			own = strings.Clone(n)
			c.names[own] = own
		}
		list[i] = own
	}
	return list
}
