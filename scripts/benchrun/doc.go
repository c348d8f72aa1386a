// Command benchrun runs floe's benchmarks. scripts/bench builds it and starts it in the repository root.
//
// A suite is one benchmark: ice, nats, rmr, changes, scale or outage. It consists of rows, each of which is one
// workload. Most suites compare two sides: floe, and a peer such as IceStorm, nats-server or etcd. Each round runs the
// row on fresh servers of one side and then of the other, so the sides never compete for the machine, and slow changes
// in its performance affect both equally. Only a failed run affects the exit code; a missed target does not.
//
// Start reading at measure in bench.go. The files of each suite have its name as their prefix.
package main
