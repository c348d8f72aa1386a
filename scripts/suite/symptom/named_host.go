package symptom

import (
	"context"
	"errors"
	"net"

	"floe/scripts/suite/check"
	"floe/scripts/suite/lab"
)

// Hidden is the symptom of nodes whose packets do not reach the lab's named host, which would refuse the connection.
func Hidden(ctx context.Context, w *Witness, s Scene) check.Sighting {
	return w.inLab(s.Victims, func(n *lab.Node) check.Sighting {
		dialing, cancel := context.WithTimeout(ctx, silence)
		defer cancel()
		conn, err := n.Dial(dialing, "tcp", net.JoinHostPort(w.Lab.NamedAddress(), "9"))
		if err == nil {
			_ = conn.Close()
		}
		if ctx.Err() != nil {
			return tooShort
		}
		if failure, ok := errors.AsType[net.Error](err); ok && failure.Timeout() {
			return seen("%s gets no response from %s", n.Name, lab.HostName)
		}
		return absent("%s still gets a response from %s", n.Name, lab.HostName)
	})
}

// NoNames is the symptom of nodes that cannot resolve the lab's named host.
func NoNames(_ context.Context, w *Witness, s Scene) check.Sighting {
	return w.inLab(s.Victims, func(n *lab.Node) check.Sighting {
		switch known, err := n.KnowsName(); {
		case err != nil:
			return unconfirmed("%v", err)
		case known:
			return absent("%s still has an address for %s", n.Name, lab.HostName)
		}
		return seen("%s has no address for %s", n.Name, lab.HostName)
	})
}
