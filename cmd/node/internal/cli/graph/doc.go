// Package graph has the commands for topics, links and policies, and those that apply, export and revert them as a
// whole.
package graph
