//go:build !linux

package main

import "errors"

func (c core) pin(start func() error) error {
	if c != anyCore {
		return errors.New("pinning to a core needs Linux")
	}
	return start()
}
