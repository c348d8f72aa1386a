package topics_test

import (
	"testing"

	"floe/topics"
)

func TestFindLinkNeedsTheExactIdentityOfALocalTarget(t *testing.T) {
	g := build(t).create("A", "B").link("A", "B", 0).g
	for target, want := range map[topics.Identity]bool{
		{Category: "IceStorm", Name: "topic.B"}: true,
		{Category: "Other", Name: "topic.B"}:    false,
		{Category: "IceStorm", Name: "B"}:       false,
	} {
		if found := g.FindLink("A", target) != nil; found != want {
			t.Errorf("%v: found is %v", target, found)
		}
	}
}
