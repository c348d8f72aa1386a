// Package event has the commands that publish, receive, record and replay events.
package event
