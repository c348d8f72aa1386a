package main

// core is the place of a process: anywhere, or one of the cores that the benchmark may use.
type core int

const (
	anyCore core = iota
	firstCore
	secondCore
)

// placement holds the cores of a load's processes. The zero value leaves them to the kernel.
type placement struct{ servers, clients core }

var apart = placement{servers: firstCore, clients: secondCore}
