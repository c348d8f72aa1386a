package native

import "floe/transport/wire"

// This optional interface is found by type assertion.
var _ promptStream = (*wire.Stream)(nil)
