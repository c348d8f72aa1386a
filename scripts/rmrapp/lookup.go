package rmrapp

import (
	"fmt"
	"maps"
	"strings"

	"floe/routing"
)

// Ready reports whether the App has applied a table since it started, and so can send.
func (a *App) Ready() bool {
	r := a.current()
	r.table.RLock()
	defer r.table.RUnlock()
	return r.reader.Ready()
}

// Open reports whether a table has started but not ended.
func (a *App) Open() bool {
	r := a.current()
	r.table.RLock()
	defer r.table.RUnlock()
	return r.reader.Open()
}

// Lookup returns the groups to which the App would send a message, or nil if there is no route. One endpoint of each
// group gets a copy, in round-robin order. A route by MEID gives only the owner.
func (a *App) Lookup(mtype, subID int32, meid string) [][]string {
	_, groups := a.current().groups(mtype, subID, meid)
	return groups
}

func (r *incarnation) groups(mtype, subID int32, meid string) (*routing.Entry, [][]string) {
	r.table.RLock()
	defer r.table.RUnlock()
	e := r.reader.Lookup(mtype, subID)
	switch {
	case e == nil:
		return nil, nil
	case !e.ByMEID:
		return e, e.Groups
	}
	if owner, ok := r.reader.MEIDs()[meid]; ok {
		return e, [][]string{{owner}}
	}
	return e, nil
}

// MEIDs returns a copy of the map from MEID to owner.
func (a *App) MEIDs() map[string]string {
	r := a.current()
	r.table.RLock()
	defer r.table.RUnlock()
	return maps.Clone(r.reader.MEIDs())
}

// Text returns the App's table and map in the format of [routing.State.AppendText]. Like the library, it omits the
// App's own endpoints and the entries for other senders. It fails if the map has an invalid MEID or owner.
func (a *App) Text() (string, error) {
	r := a.current()
	r.table.RLock()
	defer r.table.RUnlock()
	return text(&r.reader)
}

// TextOf returns what [App.Text] would return if the App had received only the given texts, in order.
func (a *App) TextOf(texts ...string) (string, error) {
	r := a.current()
	fresh := &routing.Reader{Name: r.reader.Name, Addresses: r.reader.Addresses}
	for _, t := range texts {
		if _, err := fresh.Push(t); err != nil {
			return "", err
		}
	}
	return text(fresh)
}

func text(r *routing.Reader) (string, error) {
	e := routing.State{}.Edit()
	for meid, owner := range r.MEIDs() {
		if err := e.Add(&routing.Record{Verb: routing.Assign, Owner: owner, MEIDs: []string{meid}}); err != nil {
			return "", err
		}
	}
	meids, _ := e.Commit()
	_, mapText, _ := strings.Cut(string(meids.AppendText(nil)), "newrt|end|0\n")
	var b strings.Builder
	b.WriteString("newrt|start\n")
	for _, e := range r.Routes() {
		b.WriteString(e.String() + "\n")
	}
	fmt.Fprintf(&b, "newrt|end|%d\n%s", len(r.Routes()), mapText)
	return b.String(), nil
}
