package topics_test

import (
	"testing"

	"floe/topics"
)

func TestIsUUIDHoldsOnlyForANameThatIsARandomUUID(t *testing.T) {
	const random = "0F8FAD5B-D9CB-469F-A165-70867728950E"
	for _, c := range []struct {
		what string
		id   topics.Identity
		want bool
	}{
		{"from C++", topics.Identity{Name: random}, true},
		{"from Java", topics.Identity{Name: "7c9e6679-7425-40de-944b-e07fc1f90ae7"}, true},
		{"a Glacier2 callback", topics.Identity{Name: random, Category: `k]3"Zq;0w~Lr8(Xb_e!T`}, true},
		{"a name", topics.Identity{Name: "billing"}, false},
		{"a name in a tenant's category", topics.Identity{Name: "billing", Category: random}, false},
		{"a prefix", topics.Identity{Name: "billing-" + random}, false},
		{"a suffix", topics.Identity{Name: random + "-billing"}, false},
		{"derived from a name", topics.Identity{Name: "886313e1-3b8a-5372-9b90-0c9aee199e5d"}, false},
		{"made up", topics.Identity{Name: "00000000-0000-4000-0000-000000000001"}, false},
		{"a queue group", topics.GroupIdentity(random), false},
	} {
		if got := c.id.IsUUID(); got != c.want {
			t.Errorf("%s: IsUUID of %v = %v, want %v", c.what, c.id, got, c.want)
		}
	}
}
