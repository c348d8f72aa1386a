package routing

// smallText is the size up to which a text cannot exceed the limits that oversize checks.
const smallText = 2 * MaxMEIDs

// oversize reports a block that adds or removes more than a table or a map can
// hold. It only counts, so that such a text is refused before its records take
// memory.
func (p *parser) oversize(text string) bool {
	if len(text) <= smallText {
		return false
	}
	var routes, unroutes, assigned, released int
	for l := range lines(text, true) {
		f := l.split(p.fields[:0], '|', 4)
		p.fields, p.line = f, l.number
		if len(f) < 2 {
			continue
		}
		switch f[0].trim().text {
		case "newrt", "updatert", "meid_map":
			routes, unroutes, assigned, released = 0, 0, 0, 0
		case "mse", "rte":
			routes++
		case "del":
			unroutes++
		case "mme_ar":
			assigned += countWords(f[min(2, len(f)-1)])
		case "mme_del":
			released += countWords(f[1])
		}
		if max(routes, unroutes) > MaxEntries {
			p.fail(f[0], TooMany, "more than %d entries", MaxEntries)
			return true
		}
		if max(assigned, released) > MaxMEIDs {
			p.fail(f[0], TooMany, "more than %d MEIDs", MaxMEIDs)
			return true
		}
	}
	return false
}

// countWords counts the words of a field, up to its comment.
func countWords(f field) (n int) {
	f, _ = f.clip()
	for range words(f, new(bool)) {
		n++
	}
	return n
}
