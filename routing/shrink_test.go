package routing

import (
	"strconv"
	"testing"
)

func TestMapGivesUpTheSlotsOfDeletedMEIDs(t *testing.T) {
	const all, keepEvery = 50_000, 50
	filling := newHashEdit(new(hashed[uint32]))
	for i := range all {
		k := keyOf(strconv.Itoa(i))
		filling.put(&k, k.hash(), uint32(i))
	}
	thinning := newHashEdit(filling.now)
	for i := range all {
		if k := keyOf(strconv.Itoa(i)); i%keepEvery != 0 {
			thinning.drop(&k)
		}
	}
	for i := range all {
		k := keyOf(strconv.Itoa(i))
		_, before := filling.now.get(&k)
		if v, after := thinning.now.get(&k); !before || after != (i%keepEvery == 0) || after && v != uint32(i) {
			t.Fatalf("key %d: in the old map = %t, in the new = %t, with the value %d", i, before, after, v)
		}
	}
	slots := 0
	for _, s := range thinning.now.shards {
		if s != nil {
			slots += len(s.slots)
		}
	}
	if slots > 4*all/keepEvery {
		t.Errorf("%d slots for %d keys", slots, thinning.now.n)
	}
}
