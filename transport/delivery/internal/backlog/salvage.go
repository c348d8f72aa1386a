package backlog

import (
	"cmp"

	"floe/transport/delivery/internal/spool"
)

// Salvage passes the intact records of a stored part to use, in the order of [part.next], without a store. It returns the
// number of events that are damaged or missing.
func Salvage(found spool.Found, p spool.Part, use func(spool.Record) error) (unreadable int64, err error) {
	main, own := found.NewScanner(&p.Main), found.NewScanner(p.Own)
	skip := p.Skip
	pass := func(r spool.Record) error {
		if skip > main.Unreadable+own.Unreadable { // unreadable events may have been among the skipped ones
			skip--
			return nil
		}
		return use(r)
	}
	hasMain, hasOwn := main.Scan(), own.Scan()
	for err == nil && (hasMain || hasOwn) {
		ownPlace := int64((own.Record.Tag &^ notedTag) >> placeShift)
		mainIsEarlier := hasMain && main.Number < ownPlace
		if mainIsEarlier || !hasOwn {
			err = pass(main.Record)
			hasMain = main.Scan()
		} else {
			err = pass(own.Record)
			hasOwn = own.Scan()
		}
	}
	return main.Unreadable + own.Unreadable, cmp.Or(err, main.Err, own.Err)
}
