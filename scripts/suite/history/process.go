package history

// ProcessEvent is the kind of a note about a node's process. The checks derive from these notes when each node was
// really down, which can differ from the schedule.
type ProcessEvent string

// The events in the life of a node's process.
const (
	// ProcessStarted means that the suite started a process.
	ProcessStarted ProcessEvent = "process started"
	// ProcessStopped means that the process exited after the suite had sent it SIGKILL or SIGTERM.
	ProcessStopped ProcessEvent = "process stopped"
	// ProcessExited means that the process exited by itself.
	ProcessExited ProcessEvent = "process exited"
)

// NoteProcess records that a node's process has started or ended. For ProcessExited, output is the end of its log.
func (l *Log) NoteProcess(node string, event ProcessEvent, output string) {
	l.Note(string(event), node, output, nil)
}
