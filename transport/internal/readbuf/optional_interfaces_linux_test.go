package readbuf

import "floe/transport/socket"

// This optional interface is found by type assertion.
var _ lazyReader = (*socket.Conn)(nil)
