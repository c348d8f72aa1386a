package icebox

import "strings"

// reword translates the advice in a message of the cluster from flags to properties. It works on the text, because a
// refusal may come from a node that was started with flags, or that runs another release.
func (l *Launch) reword(text string) string {
	if !l.InPlace {
		return text
	}
	if l.service.Replica != nil {
		text = l.replicaAdvice().Replace(text)
	}
	return flagProperties.Replace(text)
}

// flagProperties names the properties for the flags of floe start. Other commands have --data too.
var flagProperties = strings.NewReplacer(
	"--join-token-file", "Floe.JoinTokenFile",
	"--join-token-dir", "Floe.JoinTokenDir",
	"--join-token", "Floe.JoinToken",
	"--join", "Floe.Join",
	"--rejoin", "Floe.Rejoin",
	"--bootstrap-expect", "Floe.BootstrapExpect",
	"--gossip-key-file", "Floe.GossipKeyFile",
	"--advertise", "Floe.Advertise",
	"--tls-ca", "Floe.TlsCa",
	"--tls-cert", "Floe.TlsCert",
	"--tls-key", "Floe.TlsKey",
	"cert node --id", "cert node --id",
	"--id ", "Floe.Id ",
	"another --id", "another Floe.Id",
	"another --data", "another Floe.Data",
	"with --data", "with Floe.Data",
	"matching flags", "matching properties",
)

// replicaAdvice replaces the advice that does not suit a replica, whose list takes the place of --join and
// --bootstrap-expect. Of two phrases that start at the same place, the first applies.
func (l *Launch) replicaAdvice() *strings.Replacer {
	r := l.service.Replica
	nodeID := r.From[0].Name
	list := strings.TrimSuffix(nodeID, "NodeId") + "Nodes.N"
	if len(r.Peers)+len(r.PeerAdapters) == 0 {
		list = "IceGrid's replica group"
	}
	return strings.NewReplacer(
		"perhaps it speaks", "it admits only the hosts that were in "+list+" at its start and those of members, "+
			"so list this one there and restart it; or perhaps it speaks",
		"restart this node with --join and the peer address (HOST:PORT) of a running member", "correct "+list,
		"that --bootstrap-expect waits for", "in "+list,
		"has --bootstrap-expect", "has a number of replicas of",
		"the --join list", list,
		"start with another --id and --join", "start with another "+nodeID,
		"another --id", "another "+nodeID,
		"start with --join", "start it again to join",
		"--join-token", "--join-token",
		"--join", list,
	)
}

// rewordError applies reword to an error, which may be nil.
func (l *Launch) rewordError(err error) error {
	if err == nil || l.reword(err.Error()) == err.Error() {
		return err
	}
	return rewordedError{l.reword(err.Error()), err}
}

type rewordedError struct {
	text  string
	cause error
}

func (e rewordedError) Error() string { return e.text }
func (e rewordedError) Unwrap() error { return e.cause }
