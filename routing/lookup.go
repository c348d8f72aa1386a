package routing

// Sender holds the names by which an entry can refer to the sender of a message. Each must match exactly, and an empty
// name matches nothing.
type Sender struct {
	Source  string // the header's src field: host name or RMR_SRC_ID, and port
	Address string // the header's srcip field: IP address and port
	Name    string // the registered name, if it differs from Source
}

func (s Sender) is(item string) bool {
	return item != "" && (item == s.Source || item == s.Address || item == s.Name)
}

// Lookup returns the entry for a message's type and subscription id, or else the type's entry for [AnySubID], or nil.
// As in RMR, there is no fallback from an entry that exists but has no endpoint left for this sender.
func (t *Table) Lookup(mtype, subID int32, s Sender) *Entry {
	if t == nil {
		return nil
	}
	if e := t.find(Key{mtype, subID}, s); e != nil || subID == AnySubID {
		return e
	}
	return t.find(Key{mtype, AnySubID}, s)
}

// find returns the entry with exactly this key that applies to s, or nil.
func (t *Table) find(key Key, s Sender) *Entry {
	r := t.route(key.packed())
	if r == nil {
		return nil
	}
	for i := len(r.entries) - 1; i >= 0; i-- {
		if e := r.entries[i]; e.For(s) {
			return e.visible()
		}
	}
	return nil
}

func (e *Entry) visible() *Entry {
	if e.Hidden {
		return nil
	}
	return e
}
