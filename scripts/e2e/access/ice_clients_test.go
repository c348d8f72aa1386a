package access

import (
	"errors"
	"strings"

	"floe/scripts/peers"
)

// iceAt returns the service at one endpoint, for a client with IceSSL. Unlike [site.ice], it keeps Ice's preference for
// plaintext, and the client need not have a certificate.
func (s *site) iceAt(endpoint string, p principal) peers.Service {
	files := s.files(p)
	properties := []string{"--Ice.Plugin.IceSSL=IceSSL:createIceSSL", "--IceSSL.CAs=" + files.CA}
	if files.Cert != "" {
		properties = append(properties, "--IceSSL.CertFile="+files.Cert, "--IceSSL.KeyFile="+files.Key)
	}
	return peers.Service{Manager: "IceStorm/TopicManager:" + endpoint, Properties: properties}
}

// callIce is like [peers.Call], but returns the output of a failed call as an error.
func (s *site) callIce(service peers.Service, words ...string) error {
	if lines, exit := peers.Call(s.t, service, words...); exit != 0 {
		return errors.New(strings.Join(lines, "\n"))
	}
	return nil
}
