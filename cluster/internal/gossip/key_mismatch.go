package gossip

import (
	"fmt"
	"maps"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/internal/discovery"
)

const (
	// mismatchLogInterval limits how often undecryptable gossip is logged.
	mismatchLogInterval = 10 * time.Second
	// mismatchTTL is how long undecryptable gossip is reported as a problem. Missing members are contacted more often
	// than that.
	mismatchTTL = discovery.IdleInterval
	// maxMismatchHosts limits the hosts that are remembered, because any host can send packets.
	maxMismatchHosts = 16
)

// keyMismatches records the senders of gossip that this node cannot decrypt, because they use an unknown key or only
// one side uses encryption.
type keyMismatches struct {
	mu     sync.Mutex
	count  uint64
	logged time.Time
	hosts  map[string]time.Time
}

// These match the log lines with which memberlist (net.go) reports a key mismatch, and the sender in them.
var (
	mismatchTexts = []string{
		"Decrypt packet failed", "no installed keys could decrypt", "encryption is configured but remote state is not encrypted",
		"remote state is encrypted and encryption is not configured",
	}
	mismatchSender = regexp.MustCompile(`from=(\S+)|failed to join (\S+):`)
)

// parseMismatch reports whether a memberlist log line is about a key mismatch, and returns the sender's address if the
// line has it.
func parseMismatch(line string) (address string, ok bool) {
	if !slices.ContainsFunc(mismatchTexts, func(text string) bool { return strings.Contains(line, text) }) {
		return "", false
	}
	if m := mismatchSender.FindStringSubmatch(line); m != nil {
		address = m[1] + m[2]
	}
	return address, true
}

func (s *keyMismatches) note(log hclog.Logger, from string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	s.count++
	host, _, err := net.SplitHostPort(from)
	if err != nil {
		host = from
	}
	if s.hosts == nil {
		s.hosts = map[string]time.Time{}
	}
	if _, known := s.hosts[host]; known || len(s.hosts) < maxMismatchHosts {
		s.hosts[host] = now
	}
	if s.count > 1 && now.Sub(s.logged) < mismatchLogInterval {
		return
	}
	s.logged = now
	log.Warn("cannot decrypt gossip: it uses a key that this node does not have, or one side has none",
		"peer", from, "so_far", s.count)
}

// problem describes the recent mismatches, or returns "" if there are none.
func (s *keyMismatches) problem() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.hosts, func(_ string, last time.Time) bool { return time.Since(last) > mismatchTTL })
	if len(s.hosts) == 0 {
		return ""
	}
	return fmt.Sprintf("gossip from %s cannot be decrypted: it uses a key that this node does not have, or one side has none; "+
		"floe keys list shows each node's keys, floe keys add FILE installs a missing one, "+
		"and a node without any needs --gossip-key-file",
		strings.Join(slices.Sorted(maps.Keys(s.hosts)), ", "))
}
