package server

import (
	"errors"
	"testing"
)

func TestQueueMemoryFollowsTheCgroupLimit(t *testing.T) {
	for _, test := range []struct {
		given int
		limit uint64
		err   error
		want  int64
	}{
		{err: errors.New("no limit"), want: 256 << 20},
		{limit: 8 << 30, want: 256 << 20},
		{limit: 512 << 20, want: 128 << 20},
		{given: 1 << 30, limit: 512 << 20, want: 1 << 30},
	} {
		if got := queueMemory(test.given, func() (uint64, error) { return test.limit, test.err }); got != test.want {
			t.Errorf("%+v: got %d", test, got)
		}
	}
}
