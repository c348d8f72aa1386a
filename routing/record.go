package routing

import "fmt"

// Kind is the type of a block, which determines the state that its records are applied to.
type Kind uint8

// The kinds of block. The numbers are part of the stored format.
const (
	// FullTable (newrt) drops all routes first. The MEID map stays.
	FullTable Kind = 1
	// TableDelta (updatert) modifies the current routes.
	TableDelta Kind = 2
	// MapUpdate (meid_map) is like TableDelta, except that its end record counts MEID records instead of route records.
	MapUpdate Kind = 3
)

// String returns the keyword that starts a block of this kind.
func (k Kind) String() string {
	switch k {
	case FullTable:
		return "newrt"
	case TableDelta:
		return "updatert"
	case MapUpdate:
		return "meid_map"
	}
	return fmt.Sprintf("kind %d", uint8(k))
}

// Verb is the type of a record.
type Verb uint8

// The verbs, with their keywords and the Record fields that they use. The numbers are part of the stored format.
const (
	Route   Verb = 1 // mse, rte: Key, Senders, and ByMEID or Groups
	Unroute Verb = 2 // del: Key, Senders
	Assign  Verb = 3 // mme_ar: Owner, MEIDs
	Release Verb = 4 // mme_del: MEIDs
)

// String returns the keyword of the record.
func (v Verb) String() string {
	switch v {
	case Route:
		return "mse"
	case Unroute:
		return "del"
	case Assign:
		return "mme_ar"
	case Release:
		return "mme_del"
	}
	return fmt.Sprintf("verb %d", uint8(v))
}

// Record is one change of a table or map.
type Record struct {
	Verb    Verb
	Key     Key
	Senders []string   // senders that the record applies to; empty for all
	ByMEID  bool       // %meid: send to the owner of the message's MEID
	Groups  [][]string // each group gets a copy, round-robin among its members
	Owner   string
	MEIDs   []string
}

// Block is a list of records that take effect together.
type Block struct {
	Kind    Kind
	ID      string // table id from the start record; informational only
	Records []Record
}

// Update is the parsed content of one text. Its blocks are applied in order.
type Update struct {
	Blocks []Block
}

// Check returns an error if the record cannot be written in the text format, or if RMR would truncate it or crash.
func (r *Record) Check() error {
	switch r.Verb {
	case Route:
		if err := checkSenders(r.Senders); err != nil {
			return err
		}
		return checkGroups(r.ByMEID, r.Groups)
	case Unroute:
		return checkSenders(r.Senders)
	case Assign:
		if err := CheckOwner(r.Owner); err != nil {
			return err
		}
		return checkMEIDs(r.MEIDs)
	case Release:
		return checkMEIDs(r.MEIDs)
	}
	return fmt.Errorf("%v is no record", r.Verb)
}

func checkSenders(senders []string) error {
	if len(senders) > MaxSenders {
		return fmt.Errorf("%d senders, at most %d", len(senders), MaxSenders)
	}
	for _, s := range senders {
		if err := CheckSender(s); err != nil {
			return err
		}
	}
	return nil
}

func checkGroups(byMEID bool, groups [][]string) error {
	switch {
	case byMEID && len(groups) > 0:
		return errMarkerNotAlone
	case !byMEID && len(groups) == 0:
		return errNoEndpoint
	case len(groups) > MaxGroups:
		return tooManyGroups(len(groups))
	}
	for _, g := range groups {
		if err := checkGroup(g); err != nil {
			return err
		}
	}
	return nil
}

func checkGroup(group []string) error {
	if len(group) == 0 {
		return errEmptyMember
	}
	if len(group) > MaxMembers {
		return tooManyMembers(len(group))
	}
	for _, m := range group {
		if err := CheckEndpoint(m); err != nil {
			return err
		}
	}
	return nil
}

func checkMEIDs(meids []string) error {
	if len(meids) == 0 {
		return errEmptyMEID
	}
	for _, m := range meids {
		if err := CheckMEID(m); err != nil {
			return err
		}
	}
	return nil
}
