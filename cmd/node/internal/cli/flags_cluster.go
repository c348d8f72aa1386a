package cli

import (
	"encoding/base64"
	"fmt"
	"os"
	"strings"
	"time"

	"floe/cmd/node/internal/server"
)

func clusterSettings(c *server.Config) []setting {
	return []setting{
		{name: "id", to: &c.ID, value: newText(""), help: "the node's `ID`, for good; made up at the first start if not given"},
		{name: "peer", value: newListener("7400"), help: "listener for other nodes, tcp and udp"},
		{name: "non-voter", to: &c.NonVoter, value: newBool(), bare: "true", help: "follow and forward, without a vote (first start)"},
		{name: "join", to: &c.Join, value: newAddresses(""), help: "`HOST:PORT[,...]` peer addresses of nodes of the cluster"},
		{name: "join-token", value: newText(""), help: "`TOKEN` that floe token join made in that cluster, if it needs one (first start)"},
		{name: "join-token-file", value: newText(""), help: "`FILE` with that token, which then stands in no list of processes; read where the node is in no cluster yet"},
		{name: "bootstrap-expect", to: &c.BootstrapExpect, value: newNumber(0, 0, 99), help: "with --join: how many fresh nodes found a cluster together (first start)"},
		{name: "timing", to: &c.Timing, value: newChoice("lan", "lan", "fast", "wan"), help: "how fast a lost leader is noticed"},
		{name: "disk-stall", to: &c.DiskStall, value: newDuration(5 * time.Second), help: "how long a disk operation may take before the node falls silent in Raft, and others elect"},
		{name: "on-storage-error", to: &c.OnStorageError, value: newChoice("stay", "stay", "exit"), help: "stay: deliver from memory after an error of the disk; exit: end with code 6"},
		{name: "snapshot-threshold", to: &c.SnapshotThreshold, value: newNumber(8192, 1, 1<<40), help: "log entries that make a snapshot worth while"},
		{name: "snapshot-interval", to: &c.SnapshotInterval, value: newDuration(2 * time.Minute), help: "how often --snapshot-threshold is looked at"},
		{name: "auto-remove", to: &c.AutoRemove, value: newOffOrLonger(time.Minute), help: "off, or after how long (1m at least) a silent node is removed"},
		{name: "auto-remove-min", to: &c.AutoRemoveMin, value: newNumber(3, 1, 99), help: "voters that stay whatever --auto-remove says"},
		{name: "gossip-key-file", value: newText(""), help: "`FILE` with the secret of the gossip, in base64; FLOE_GOSSIP_KEY holds the secret itself"},
	}
}

// gossipKey is the secret of the gossip, nil where there is none.
func gossipKey(file string, std stdio) ([]byte, error) {
	text, _ := std.env("FLOE_GOSSIP_KEY")
	from := "FLOE_GOSSIP_KEY"
	if file != "" {
		b, err := os.ReadFile(file)
		if err != nil {
			return nil, fmt.Errorf("--gossip-key-file: %w", err)
		}
		from, text = "--gossip-key-file "+file, string(b)
	}
	if text = strings.TrimSpace(text); text == "" {
		return nil, nil
	}
	key, err := base64.StdEncoding.DecodeString(text)
	if err != nil || len(key) != 16 && len(key) != 24 && len(key) != 32 {
		return nil, usagef("%s: the secret is not 16, 24 or 32 bytes in base64", from)
	}
	return key, nil
}
