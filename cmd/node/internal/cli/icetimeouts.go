package cli

import (
	"strconv"
	"time"

	"github.com/hashicorp/go-hclog"
)

const (
	defaultIceHeartbeat   = 25 * time.Second
	defaultIceReadTimeout = time.Minute
)

// useIdleTimeouts sets the heartbeat period to half of the shortest idle
// timeout in the file, unless the default is shorter.
func (c *iceConfig) useIdleTimeouts() {
	period, from := defaultIceHeartbeat, ""
	for _, name := range []string{
		"Ice.Connection.Client.IdleTimeout", "Ice.Connection.Server.IdleTimeout",
		c.props.Service + ".TopicManager.Connection.IdleTimeout", c.props.Service + ".Publish.Connection.IdleTimeout",
		"Ice.ACM.Timeout", "Ice.ACM.Client.Timeout", "Ice.ACM.Server.Timeout",
	} {
		if half := c.globalTime(name, time.Second) / 2; half > 0 && half < period {
			period, from = half, name
		}
	}
	if from != "" {
		c.set("ice-heartbeat", period.String(), from)
	}
}

// useReadTimeout raises the read timeout to the longest timeout that the file
// gives to publishers' connections.
func (c *iceConfig) useReadTimeout() {
	longest := max(c.globalTime("Ice.Default.Timeout", time.Millisecond), c.globalTime("Ice.Override.Timeout", time.Millisecond))
	for _, e := range c.endpoints("Publish.Endpoints") {
		longest = max(longest, time.Duration(e.Timeout)*time.Millisecond)
	}
	if longest > defaultIceReadTimeout {
		c.set("ice-read-timeout", longest.String(), "Publish.Endpoints")
	}
}

// globalTime reads a property that counts units of time; 0 if it is not set.
func (c *iceConfig) globalTime(name string, unit time.Duration) time.Duration {
	text := c.props.Global(name)
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil && text != "" {
		c.notes = append(c.notes, iceNote{hclog.Warn, name, "the value is not a 32-bit integer and is ignored"})
		return 0
	}
	return time.Duration(n) * unit
}
