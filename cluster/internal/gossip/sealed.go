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
	// sealedEvery is how often a node logs that it can't read gossip.
	sealedEvery = 10 * time.Second
	// sealedFor is how long gossip that could not be read is a problem. A member
	// that is not seen is asked each lookLater.
	sealedFor = discovery.IdleInterval
	// sealedMost is how many hosts are remembered; anybody may send packets.
	sealedMost = 16
)

// sealed remembers where gossip comes from that this node can't read: it is
// encrypted with a secret that is none of its own, or by one side alone.
type sealed struct {
	mu    sync.Mutex
	count uint64
	said  time.Time
	hosts map[string]time.Time
}

// What memberlist (net.go) says of it, on either side and over either protocol,
// and how it names the sender.
var (
	sealedTexts = []string{
		"Decrypt packet failed", "no installed keys could decrypt", "encryption is configured but remote state is not encrypted",
		"remote state is encrypted and encryption is not configured",
	}
	sealedSender = regexp.MustCompile(`from=(\S+)|failed to join (\S+):`)
)

// sealedFrom returns the address of the sender where a line of memberlist says
// that it can't be read, "" where it names none.
func sealedFrom(line string) (address string, ok bool) {
	if !slices.ContainsFunc(sealedTexts, func(text string) bool { return strings.Contains(line, text) }) {
		return "", false
	}
	if m := sealedSender.FindStringSubmatch(line); m != nil {
		address = m[1] + m[2]
	}
	return address, true
}

func (s *sealed) note(log hclog.Logger, from string) {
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
	if _, known := s.hosts[host]; known || len(s.hosts) < sealedMost {
		s.hosts[host] = now
	}
	if s.count > 1 && now.Sub(s.said) < sealedEvery {
		return
	}
	s.said = now
	log.Warn("cannot decrypt gossip: it uses a key that this node does not have, or one side has none", "peer", from, "so_far", s.count)
}

// problem says whose gossip could not be read of late, "" for nobody's.
func (s *sealed) problem() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.hosts, func(_ string, last time.Time) bool { return time.Since(last) > sealedFor })
	if len(s.hosts) == 0 {
		return ""
	}
	return fmt.Sprintf("gossip from %s cannot be decrypted: it uses a key that this node does not have, or one side has none; floe keys list shows each node's keys, floe keys add FILE installs a missing one, and a node without any needs --gossip-key-file",
		strings.Join(slices.Sorted(maps.Keys(s.hosts)), ", "))
}
