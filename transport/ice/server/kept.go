package server

import "floe/transport/ice/proto"

// maxCachedServants limits a connection's servant cache, which is cleared when it is full.
const keptMax = 64

// servantCache holds the [Lasting] servants that a connection has used.
type kept struct {
	last   Lasting
	lastID proto.Identity
	all    map[proto.Identity]Lasting
}

// find returns the cached servant for id if it is still alive, or nil.
func (k *kept) find(id proto.Identity) Servant {
	if k.last != nil && k.lastID == id && k.last.Alive() {
		return k.last
	}
	s := k.all[id]
	if s == nil || !s.Alive() {
		return nil
	}
	k.last, k.lastID = s, id
	return s
}

func (k *kept) add(id proto.Identity, s Lasting) {
	if k.all == nil || len(k.all) >= keptMax {
		k.all = make(map[proto.Identity]Lasting)
	}
	k.all[id] = s
	k.last, k.lastID = s, id
}
