package typed

import "testing"

func TestEmptiedRingServesNoEarlierEntry(t *testing.T) {
	r := ring{size: 100, slotCount: 1}
	earlier := r.store(0, &event{encaps: []byte("a")}, []byte("first"), nil)
	r.empty()

	if json, found := r.appendJSON(nil, &earlier, 0, earlier.json); found {
		t.Errorf("got %q", json)
	}
}
