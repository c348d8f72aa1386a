package config

import (
	"cmp"
	"crypto/tls"
	"path/filepath"
	"slices"
	"strings"

	"floe/transport/certs"
	"floe/transport/ice/client"
)

func (s *scope) communicator() Communicator {
	order := s.text("Ice.Default.EndpointSelection")
	if order != "Ordered" && order != "Random" {
		s.properties["Ice.Default.EndpointSelection"].Mark(Refused, "expected Random or Ordered")
	}
	return Communicator{SSL: s.ssl(), Discovery: s.discoveryConfig(), Selection: client.Selection{
		SecureOnly: s.number("Ice.Override.Secure", 0) > 0, PreferSecure: s.number("Ice.Default.PreferSecure", 0) > 0,
		Ordered: order == "Ordered",
	}, LacksPlugin: slices.ContainsFunc(s.under(pluginPrefix), func(e *Entry) bool { return e.Verdict == Unsupported })}
}

func (s *scope) ssl() *certs.IceSSL {
	if len(s.under("IceSSL."))+len(s.under("Ice.Plugin.IceSSL")) == 0 {
		return nil
	}
	c := &certs.IceSSL{
		Files: certs.Files{
			Cert: s.sslFile("CertFile"), Key: s.sslFile("KeyFile"),
			CA: cmp.Or(s.sslFile("CAs"), s.sslFile("CertAuthFile"), s.sslFile("CertAuthDir")),
		},
		Password: s.text("IceSSL.Password"), PlatformCAs: s.number("IceSSL.UsePlatformCAs", 0) > 0,
		VerifyPeer: s.number("IceSSL.VerifyPeer", 2), CheckName: s.number("IceSSL.CheckCertName", 0) > 0,
		DepthMax: s.number("IceSSL.VerifyDepthMax", s.version.verifyDepthMax), Trust: map[string]certs.TrustRules{},
		VerifyServers: s.version.verifiesServers,
	}
	if c.VerifyPeer < 0 || c.VerifyPeer > 2 {
		s.properties["IceSSL.VerifyPeer"].Mark(Refused, "expected 0, 1 or 2")
	}
	const trustOnly = "IceSSL.TrustOnly"
	for _, e := range s.under(trustOnly) {
		rules, err := certs.ParseTrustRules(e.Value)
		if err != nil {
			e.Mark(Refused, "%v", err)
		}
		if adapter, ok := strings.CutPrefix(e.Name, trustOnly+".Server."); ok && s.text(adapter+".Endpoints") == "" {
			e.Caution(Honoured, "restricts nothing unless an adapter is named %s", adapter)
		}
		c.Trust[e.Name[len(trustOnly):]] = rules
	}
	c.MinVersion, c.MaxVersion = s.tlsRange()
	return c
}

func (s *scope) sslFile(name string) string {
	e := s.properties["IceSSL."+name]
	if e == nil {
		return ""
	}
	path := e.Value
	if first, _, two := strings.Cut(path, ":"); two && (name == "CertFile" || name == "KeyFile") {
		e.Caution(Honoured, "only the first file is used")
		path = first
	}
	path = strings.Trim(path, `"`)
	if !filepath.IsAbs(path) {
		path = filepath.Join(s.text("IceSSL.DefaultDir"), path)
	}
	return e.locate(path)
}

// tlsVersions are IceSSL's protocol names without "v", "_" and ".".
var tlsVersions = map[string]uint16{
	"ssl3": 0x300, "tls": tls.VersionTLS10, "tls1": tls.VersionTLS10, "tls10": tls.VersionTLS10,
	"tls11": tls.VersionTLS11, "tls12": tls.VersionTLS12, "tls13": tls.VersionTLS13,
}

func (s *scope) tlsRange() (lowest, highest uint16) {
	lowest, highest = tls.VersionTLS12, tls.VersionTLS13
	for _, name := range []string{"IceSSL.Protocols", "IceSSL.ProtocolVersionMin", "IceSSL.ProtocolVersionMax"} {
		e := s.properties[name]
		var versions []uint16
		for _, word := range s.list(name) {
			v, known := tlsVersions[strings.NewReplacer("v", "", "_", "", ".", "").Replace(strings.ToLower(word))]
			if !known {
				e.Mark(Refused, "unknown protocol %q", word)
			} else if v < tls.VersionTLS12 {
				e.Caution(Honoured, "versions before TLS 1.2 stay disabled")
			}
			versions = append(versions, v)
		}
		if len(versions) > 0 && !strings.HasSuffix(name, "Max") {
			lowest = max(lowest, slices.Min(versions))
		}
		if len(versions) > 0 && !strings.HasSuffix(name, "Min") {
			highest = min(highest, slices.Max(versions))
		}
		if lowest > highest {
			e.Mark(Refused, "floe needs TLS 1.2 or 1.3")
		}
	}
	return lowest, highest
}
