package fsm

// LastKind is the highest kind in the command table.
const LastKind = Kind(len(commands) - 1)
