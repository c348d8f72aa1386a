package server

import (
	"errors"

	"github.com/hashicorp/go-hclog"
)

// CheckFiles reads the certificates, keys and other files that a node needs in order to start with c, which must have
// passed [Config.Check]. It opens no socket and writes nothing.
func (c Config) CheckFiles() error {
	o, err := readOptions(c)
	if err != nil {
		return err
	}
	n := &Node{options: o, log: hclog.NewInterceptLogger(&hclog.LoggerOptions{Level: hclog.Off})}
	_, err = oldManagerFile(o.NBIConfig)
	return errors.Join(n.openTLS(), err)
}
