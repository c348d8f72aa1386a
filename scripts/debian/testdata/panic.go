package main

import (
	"os"
	"os/signal"
	"syscall"
)

// The test adds this file to the program, so that SIGUSR1 causes a panic.
func init() {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGUSR1)
	go func() {
		var seen map[os.Signal]bool
		seen[<-signals] = true
	}()
}
