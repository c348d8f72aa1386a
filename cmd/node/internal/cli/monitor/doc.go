// Package monitor has the commands that inspect a running cluster: its status, traffic, clients and traces.
package monitor
