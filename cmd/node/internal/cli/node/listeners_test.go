package node

import (
	"strings"
	"testing"
)

func TestListenersFlagIsValidatedAndOffered(t *testing.T) {
	const tls = "--bind 10.0.0.1 --tls-cert c --tls-key k --tls-ca a "
	for args, want := range map[string]string{
		tls + "--listeners peer,http,nats":        "",
		tls + "--listeners peer --ice :1":         "",
		tls:                                       "--ice-allow, or close unused listeners with --ice off, or all at once with --listeners peer,http",
		tls + "--nats :1 --rtg 127.0.0.1:2":       "--listeners peer,nats,rtg,http",
		tls + "--listeners peer,nbi":              "--nbi 10.0.0.1:3800 can be reached",
		"--bind 10.0.0.1 --listeners peer,nats":   "--nats 10.0.0.1:4222 can be reached",
		"--listeners http":                        "must include peer",
		"--listeners peer,metrics":                "give --metrics :PORT",
		"--listeners peer,nats --nats off":        "give --nats :PORT",
		"--listeners peer,metrics --metrics :900": "",
	} {
		_, err := optionsOf(t, strings.Fields(args)...)
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", args, err, want)
		}
	}
	for _, bad := range []string{"peer,", "peer,htp", "peer http", "off"} {
		if err := newListenerNames().Set(bad); err == nil {
			t.Errorf("--listeners %q is accepted", bad)
		}
	}
}
