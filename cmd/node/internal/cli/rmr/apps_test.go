package rmr_test

import (
	"net/http"
	"strings"
	"testing"

	"floe/cmd/node/internal/cli/clitest"
	"floe/scripts/floetest"
)

func TestForgetOfAnApplicationButNotOfAnItemSaysWhichRoutesStay(t *testing.T) {
	nbi, xApp := floetest.NewIP(t)+":3800", floetest.NewIP(t)
	_, address := clitest.StartNode(t, "--nbi", nbi)
	for _, id := range []string{"7", "8"} {
		response, err := http.Post("http://"+nbi+"/ric/v1/handles/xapp-subscription-handle", "application/json",
			strings.NewReader(`{"address":"`+xApp+`","port":4560,"subscription_id":`+id+`}`))
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
	}
	if _, stderr := clitest.MustRun(t, address, "routes", "forget", "subscription 8 of "+xApp+":4560"); stderr != "" {
		t.Errorf("for an item: %q", stderr)
	}
	stdout, stderr := clitest.MustRun(t, address, "routes", "forget", xApp+":4560")
	if stdout != "removed the routes of subscription 7 to "+xApp+":4560\n" || !strings.Contains(stderr, "until it is undeployed") {
		t.Errorf("for an application: %q and %q", stdout, stderr)
	}
}
