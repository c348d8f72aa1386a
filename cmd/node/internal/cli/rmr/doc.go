// Package rmr has the commands for RMR's routes, applications, MEIDs and messages.
package rmr
