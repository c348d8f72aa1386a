package check_test

import (
	"testing"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
)

func TestStopsAndBootstrap(t *testing.T) {
	var s story
	s.did("stop", "n1", history.OK)
	s.did("failover", "", history.Fail)
	judge(t, check.Stops(s.ops), false)
	judge(t, check.Bootstrap(s.ops), true)
	s.did("stop", "n1", history.Fail)
	judge(t, check.Stops(s.ops), true)
}
