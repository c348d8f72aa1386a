package topics_test

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"floe/topics"
)

func TestAfterAgreesWithAll(t *testing.T) {
	name := rapid.StringOfN(rapid.SampledFrom([]rune("\x00abé")), 0, 4, -1)
	rapid.Check(t, func(t *rapid.T) {
		g := topics.New("IceStorm")
		for _, n := range rapid.SliceOf(name).Draw(t, "created") {
			g, _, _ = g.Create(n)
		}
		for _, n := range rapid.SliceOf(name).Draw(t, "destroyed") {
			g, _ = g.Destroy(n)
		}
		after := name.Draw(t, "after")
		want := slices.DeleteFunc(slices.Collect(g.All()), func(t *topics.Topic) bool { return t.Name <= after })
		if got := slices.Collect(g.After(after)); !slices.Equal(got, want) {
			t.Fatalf("got %v, want %v", got, want)
		}
	})
}
