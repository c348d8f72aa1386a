package cluster

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"syscall"
	"time"

	"floe/cluster/logstore"
)

// startsNow tells whether a node's peer port is open and takes no calls, which
// lasts for a moment while it starts.
func startsNow(err error) bool {
	var now interface{ NotNow() bool }
	return errors.As(err, &now) && now.NotNow()
}

// answers tells whether something listens at a peer address that gave no answer:
// it, or this node, does not take the other for a node of its kind.
func answers(err error) bool {
	var there interface{ Answers() bool }
	var refusal *Refused
	return errors.As(err, &refusal) || errors.As(err, &there) && there.Answers() && !startsNow(err)
}

// whySilent says in words why no answer came from a peer address. It holds
// nothing that differs from one try to the next, such as a port of ours or
// the time of day.
func whySilent(err error) string {
	var ended x509.CertificateInvalidError
	var strange x509.UnknownAuthorityError
	var untaken *tls.CertificateVerificationError
	var plain tls.RecordHeaderError
	var name *net.DNSError
	var op *net.OpError
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return "connection refused, so floe is not running there"
	case errors.As(err, &ended) && ended.Reason == x509.Expired && ended.Cert != nil:
		return certificateSpan(ended.Cert, time.Now())
	case errors.As(err, &strange):
		return "its certificate is from a CA that is not in this node's --tls-ca; all nodes need certificates (--tls-cert) from one CA"
	case errors.As(err, &untaken):
		return "this node rejects its certificate: " + untaken.Err.Error()
	case errors.As(err, &plain):
		return "it does not speak TLS: it was started without --tls-ca, --tls-cert and --tls-key, and this node with them, or it is no floe peer port, which is 7400 unless set"
	case errors.As(err, &name):
		return fmt.Sprintf("the name %s cannot be resolved: %s", name.Name, name.Err)
	case errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, context.DeadlineExceeded), codeOf(err) == "deadline":
		return "no response, so its process hangs, or its machine or the network is down"
	case errors.As(err, &op) && op.Op == "remote error": // TLS tells that way what the other side thinks
		text := "it rejects this node's certificate: " + op.Err.Error()
		if strings.Contains(text, "unknown certificate authority") {
			text += "; the CA of this node's --tls-cert is not in its --tls-ca, and all nodes need certificates from one CA"
		}
		return text
	case errors.As(err, &op):
		return op.Err.Error()
	}
	if startsNow(err) {
		return "it is starting or stopping"
	}
	// What comes before says which call it was, and to whom.
	text := err.Error()
	if _, rest, more := strings.Cut(text, ": not sent: "); more {
		text = rest
	}
	if at, rest, more := strings.Cut(text, ": "); more && strings.HasPrefix(at, "peer ") {
		text = rest
	}
	return strings.TrimPrefix(text, "send preamble: ")
}

// certificateSpan says when a certificate that is not good now would be.
func certificateSpan(c *x509.Certificate, now time.Time) string {
	if now.Before(c.NotBefore) {
		return "its certificate is not valid before " + c.NotBefore.UTC().Format(time.RFC3339) + ": compare the clocks"
	}
	return "its certificate expired " + c.NotAfter.UTC().Format(time.RFC3339) + ": renew it there"
}

// fellows notes which nodes of the group don't answer, for the log. A node is
// told of once it was silent twice in turn. Only one goroutine uses it.
type fellows struct {
	n      *Node
	silent map[string]int // how often in turn
}

// note takes the answers of a round. It returns whether the next round should
// come soon, since a node was silent for the first time.
func (f *fellows) note(all []greeting) (soon bool) {
	here, why := map[string]bool{}, map[string]error{}
	for _, g := range all {
		if g.err == nil {
			here[g.info.ID] = true
		} else {
			why[g.place] = g.err
		}
	}
	before := f.silent
	f.silent = map[string]int{}
	for _, s := range f.n.View().Servers {
		address, _ := f.n.PeerAddress(s.ID)
		err := why[address]
		if s.ID == f.n.id || err == nil && !here[s.ID] { // nobody was asked there in this round
			f.silent[s.ID] = before[s.ID]
			continue
		}
		if here[s.ID] {
			if before[s.ID] > 1 {
				f.n.log.Info("node answers again", "node", s.ID)
			}
			continue
		}
		f.silent[s.ID] = before[s.ID] + 1
		soon = soon || before[s.ID] == 0
		if before[s.ID] == 1 {
			f.n.log.Warn("node can't be reached", "node", s.ID, "address", address, "reason", whySilent(err))
		}
	}
	return soon
}

// noteLeaderless has the problems say that there is no leader, how many voters
// answered a round of hellos, and what to do. Raft has been running for age.
func (n *Node) noteLeaderless(infos []nodeInfo, age time.Duration) {
	for _, info := range infos {
		if info.Cluster == n.clusterID() && info.Leader != "" && info.Leader != n.id && info.Term >= n.Term() {
			if age < DefaultTimeout && n.Identity().State == logstore.Joining {
				return // the leader adds nodes one at a time
			}
			n.problems.set("leader", fmt.Sprintf("no leader here: other nodes report that %s leads, but node %s cannot follow it", info.Leader, n.id))
			return
		}
	}
	_, last, _ := n.leaders.Get()
	voters := n.voters()
	q := NoQuorum{Voters: len(voters), LastLeader: last}
	here := map[string]bool{n.id: n.role() != roleOutOfService}
	for _, info := range infos {
		if info.State == logstore.Member && info.Role != roleOutOfService && info.Cluster == n.clusterID() {
			here[info.ID] = true
		}
	}
	for _, id := range voters {
		if here[id] {
			q.Reachable++
		}
	}
	n.problems.set("leader", "no leader: "+strings.TrimPrefix(q.Error(), "no quorum: ")+"; changes are refused until one is elected, but events and messages still flow")
}
