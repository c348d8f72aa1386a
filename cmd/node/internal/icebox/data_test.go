package icebox

import (
	"os"
	"testing"

	"floe/cluster/datadir"
	iceconfig "floe/transport/ice/config"
)

func TestLeftoverDbHomeIsUsedOnlyIfItHoldsAState(t *testing.T) {
	t.Chdir(t.TempDir())
	wantData := func(want string) {
		t.Helper()
		l := launchOnLoopback(t)
		l.Flags.Lookup("data").Changed = false
		l.InPlace = true
		l.service = iceconfig.Service{Database: "IceStorm", FreezeHome: "db"}
		l.planData()
		if got := l.text("data"); got != want {
			t.Errorf("the data is in %s, want %s", got, want)
		}
	}
	must(t, os.MkdirAll("db/floe", 0o700))
	wantData("IceStorm/floe")
	must(t, os.WriteFile("db/floe/"+datadir.Identity, nil, 0o600))
	wantData("db/floe")
}
