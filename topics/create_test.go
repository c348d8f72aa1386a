package topics_test

import (
	"testing"

	"floe/topics"
)

func TestCreateFromSkipsIDsInUse(t *testing.T) {
	g := topics.New("I")
	for i, name := range []string{"a", "b", "c"} {
		next, id, err := g.CreateFrom(name, 70)
		if err != nil || id != topics.ID(70+i) {
			t.Fatalf("%s: id %d, %v", name, id, err)
		}
		g = next
	}
}
