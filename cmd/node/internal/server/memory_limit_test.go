package server

import (
	"errors"
	"math"
	"os"
	"runtime/debug"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"
	"github.com/hashicorp/go-hclog"

	"floe/scripts/floetest/virtual"
)

// withoutSoftLimit clears the soft limit and the variables that affect it, until the test ends.
func withoutSoftLimit(t *testing.T) {
	before := debug.SetMemoryLimit(math.MaxInt64)
	t.Cleanup(func() { debug.SetMemoryLimit(before) })

	for _, name := range []string{"GOMEMLIMIT", "AUTOMEMLIMIT"} {
		t.Setenv(name, "") // restores the variable afterwards
		os.Unsetenv(name)
	}
}

func softLimit() int64 { return debug.SetMemoryLimit(-1) }

// fakeCgroup is a memory limit that a test can change.
type fakeCgroup struct {
	mu    sync.Mutex
	limit uint64
	err   error
}

func (c *fakeCgroup) set(limit uint64, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.limit = limit
	c.err = err
}

func (c *fakeCgroup) read() (uint64, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.limit, c.err
}

func TestSoftLimitFollowsChangesOfTheCgroupLimit(t *testing.T) {
	withoutSoftLimit(t)
	virtual.Test(t, func(t *testing.T) {
		cgroup := &fakeCgroup{err: memlimit.ErrNoLimit}
		followCgroupLimit(t.Context(), cgroup.read, hclog.NewNullLogger())

		for _, step := range []struct {
			name  string
			limit uint64
			err   error
			want  int64
		}{
			{name: "set", limit: 10 << 30, want: 8 << 30},
			{name: "raised", limit: 20 << 30, want: 16 << 30},
			{name: "unreadable", err: errors.New("too many open files"), want: 16 << 30},
			{name: "lowered", limit: 5 << 30, want: 4 << 30},
			{name: "removed", err: memlimit.ErrNoLimit, want: math.MaxInt64},
		} {
			cgroup.set(step.limit, step.err)
			time.Sleep(10 * time.Second)
			virtual.Wait()
			if got := softLimit(); got != step.want {
				t.Errorf("after the limit is %s: soft limit = %d, want %d", step.name, got, step.want)
			}
		}
	})
}

func TestSoftLimitAtTheStartObeysTheEnvironment(t *testing.T) {
	const unchanged = math.MaxInt64
	for name, c := range map[string]struct {
		env     map[string]string
		err     error
		want    int64
		warning bool
	}{
		"default":              {want: 8 << 30},
		"GOGC":                 {env: map[string]string{"GOGC": "200"}, want: 8 << 30},
		"GOMEMLIMIT":           {env: map[string]string{"GOMEMLIMIT": "off"}, want: unchanged},
		"another ratio":        {env: map[string]string{"AUTOMEMLIMIT": "0.5"}, want: 5 << 30},
		"AUTOMEMLIMIT is off":  {env: map[string]string{"AUTOMEMLIMIT": "off"}, want: unchanged},
		"invalid AUTOMEMLIMIT": {env: map[string]string{"AUTOMEMLIMIT": "80%"}, want: unchanged, warning: true},
		"no limit":             {err: memlimit.ErrNoLimit, want: unchanged},
		"no cgroups":           {err: memlimit.ErrCgroupsNotSupported, want: unchanged},
	} {
		t.Run(name, func(t *testing.T) {
			withoutSoftLimit(t)
			for key, value := range c.env {
				t.Setenv(key, value)
			}

			var logged strings.Builder
			cgroup := &fakeCgroup{limit: 10 << 30, err: c.err}
			followCgroupLimit(t.Context(), cgroup.read, hclog.New(&hclog.LoggerOptions{Output: &logged}))

			if got := softLimit(); got != c.want {
				t.Errorf("soft limit = %d, want %d", got, c.want)
			}
			if got := logged.Len() > 0; got != c.warning {
				t.Errorf("logged %q, want a warning: %t", logged.String(), c.warning)
			}
		})
	}
}

func TestWarningOnlyIfFullBacklogsExceedTheCgroupLimit(t *testing.T) {
	const mib = 1 << 20
	for name, c := range map[string]struct {
		given   int
		limit   uint64
		err     error
		warning bool
	}{
		"no limit":                     {given: 4096 * mib, err: memlimit.ErrNoLimit},
		"default under a small limit":  {limit: 128 * mib},
		"default under a large limit":  {limit: 1024 * mib},
		"half of the limit":            {given: 128 * mib, limit: 256 * mib},
		"no room for the node":         {given: 160 * mib, limit: 256 * mib, warning: true},
		"no room for the garbage":      {given: 768 * mib, limit: 1024 * mib, warning: true},
		"the whole limit":              {given: 256 * mib, limit: 256 * mib, warning: true},
		"a limit too low for the plan": {limit: 64 * mib, warning: true},
	} {
		var logged strings.Builder
		cgroup := &fakeCgroup{limit: c.limit, err: c.err}
		warnOfLargeBudget(queueMemory(c.given, cgroup.read), cgroup.read, hclog.New(&hclog.LoggerOptions{Output: &logged}))

		if got := strings.Contains(logged.String(), "lower --queue-memory"); got != c.warning {
			t.Errorf("%s: logged %q, want a warning: %t", name, logged.String(), c.warning)
		}
	}
}
