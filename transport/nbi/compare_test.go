package nbi_test

import (
	"fmt"
	"testing"

	"floe/transport/nbi"
)

func TestCompareShowsWhatEachApplicationWouldSee(t *testing.T) {
	const rtmgr = `{"RouteTable":["newrt|start","mse|1000|-1|y:1;x:1","mse|1001,a:1|-1|x:1","mse|1002|7|old:1","mse|1002|7|x:1",
		"mse|1003|-1|x:1","mse|1004|-1|","newrt|end","meid_map|start","mme_ar|e:1|g h","meid_map|end|1"],
		"RouteConfigs":"{\"E2Ts\":{\"e:1\":{}},\"Pcs\":[{\"fqdn\":\"p\",\"port\":1}],\"XApps\":[{\"instances\":[{\"ip\":\"q\",\"port\":1}]}]}"}`
	ours := table("mse|1000|-1|x:1;y:1\nmse|1002|7|x:1\nmse|1002,b:1|7|%meid\nmse|1003|-1|x:1\ndel|1003,c:1|-1\n") + meids("mme_ar|e:1|g i")
	c, err := nbi.Compare(rtmgr, ours, []string{"d:1", "a:1"})
	const want = "[{a:1 [mse|1001|-1|x:1] []} {b:1 [mse|1002|7|x:1] [mse|1002|7|%meid]} {c:1 [mse|1003|-1|x:1] []} " +
		"{d:1 [] []} {e:1 [] []} {p:1 [] []} {q:1 [] []}] { [mme_ar|e:1|h] [mme_ar|e:1|i]} 1"
	if got := fmt.Sprint(c.Apps, c.MEIDs, len(c.Notes)); err != nil || got != want {
		t.Errorf("got  %s, %v\nwant %s", got, err, want)
	}
	for _, invalid := range []string{"", "PlatformComponents: []", `{"RouteTable":["newrt|start","newrt|end"],"RouteConfigs":"["}`} {
		if _, err := nbi.Compare(invalid, ours, nil); err == nil {
			t.Errorf("%q was accepted", invalid)
		}
	}
}

func TestCompareListsEachDifferenceOnceWithItsLosers(t *testing.T) {
	const rtmgr = `{"RouteTable":["newrt|start","mse|1000|-1|x:1","mse|1000|7|x:1","mse|1001|-1|%meid","newrt|end",
		"meid_map|start","mme_ar|e:1|g","meid_map|end|1"]}`
	const general, rest = "mse|1000|-1|x:1\nmse|1001|-1|%meid\n", "mse|1000|7|x:1\n"
	for _, c := range []struct{ routes, owner, want string }{
		{rest, "e:1", "[] []"},
		{"mse|1000|7|x:1;y:1\n", "e:1", "[{[a:1 b:1] mse|1000|7|x:1 mse|1000|7|x:1;y:1 []}] []"},
		{"mse|1000|7|x:1,y:1\n", "e:1", "[{[a:1 b:1] mse|1000|7|x:1 mse|1000|7|x:1,y:1 [x:1]}] [x:1]"},
		{"", "e:1", "[{[a:1 b:1] mse|1000|7|x:1 mse|1000|-1|x:1 []}] []"},
		{rest + "mse|1001,b:1|8|y:1\n", "e:1", "[{[b:1] mse|1001|-1|%meid mse|1001|8|y:1 [%meid]}] [%meid]"},
		{rest, "f:1", "[{[] mme_ar|e:1|g mme_ar|f:1|g [e:1]}] [e:1]"},
	} {
		result, err := nbi.Compare(rtmgr, table(general+c.routes)+meids("mme_ar|"+c.owner+"|g"), []string{"a:1", "b:1"})
		if got := fmt.Sprint(result.Changes, result.Losers); err != nil || got != c.want {
			t.Errorf("got  %s, %v\nwant %s", got, err, c.want)
		}
	}
}

func TestCompareKeepsDistinctChangesApartAndNamesEachLoserOnce(t *testing.T) {
	const rtmgr = `{"RouteTable":["newrt|start","mse|1000|-1|y:1","mse|1000,c:1|-1|x:1","newrt|end"]}`
	ours := table("mse|1000|-1|v:1\nmse|1000,b:1|-1|w:1\n") + meids("mme_ar|e:1|g")
	result, err := nbi.Compare(rtmgr, ours, []string{"a:1"})
	const want = "[{[a:1] mse|1000|-1|y:1 mse|1000|-1|v:1 [y:1]} {[b:1] mse|1000|-1|y:1 mse|1000|-1|w:1 [y:1]} " +
		"{[c:1] mse|1000|-1|x:1 mse|1000|-1|v:1 [x:1]} {[]  mme_ar|e:1|g []}] [x:1 y:1]"
	if got := fmt.Sprint(result.Changes, result.Losers); err != nil || got != want {
		t.Errorf("got  %s, %v\nwant %s", got, err, want)
	}
}
