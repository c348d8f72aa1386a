package ice

import (
	"testing"

	"go.uber.org/goleak"

	"floe/scripts/floetest/leftover"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m, leftover.Options()...) }
