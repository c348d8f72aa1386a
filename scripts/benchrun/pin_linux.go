package main

import (
	"errors"
	"fmt"
	"runtime"

	"golang.org/x/sys/unix"
)

// pin calls start, and confines the processes that start creates on its own goroutine to c. They inherit the affinity
// of the calling thread, so they see one core from their first instruction, as under taskset.
func (c core) pin(start func() error) error {
	if c == anyCore {
		return start()
	}

	runtime.LockOSThread()
	defer runtime.UnlockOSThread()

	var allowed unix.CPUSet
	if err := unix.SchedGetaffinity(0, &allowed); err != nil {
		return fmt.Errorf("read the CPU affinity: %w", err)
	}
	only, err := c.among(allowed)
	if err != nil {
		return err
	}
	if err := unix.SchedSetaffinity(0, &only); err != nil {
		return fmt.Errorf("set the CPU affinity: %w", err)
	}

	err = start()
	return errors.Join(err, unix.SchedSetaffinity(0, &allowed))
}

// among returns the set that contains only c, counting the cores in allowed.
func (c core) among(allowed unix.CPUSet) (only unix.CPUSet, err error) {
	if allowed.Count() < int(c) {
		return only, fmt.Errorf("the row needs %d cores, and the benchmark may use %d", c, allowed.Count())
	}

	cpu := -1
	for range c {
		cpu++
		for !allowed.IsSet(cpu) {
			cpu++
		}
	}
	only.Set(cpu)
	return only, nil
}
