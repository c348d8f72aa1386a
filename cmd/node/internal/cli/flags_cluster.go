package cli

import (
	"encoding/base64"
	"fmt"
	"strings"
	"time"

	"floe/cmd/node/internal/server"
	"floe/cmd/node/internal/textfile"
)

func clusterSettings(c *server.Config) []setting {
	return []setting{
		{name: "id", to: &c.ID, value: newText(""), help: "permanent node `ID`; generated at the first start if not given"},
		{name: "peer", value: newListener("7400"), help: "listener for other nodes, tcp and udp"},
		{name: "non-voter", to: &c.NonVoter, value: newBool(), bare: "true", help: "replicate and forward, but do not vote (when the node joins)"},
		{name: "join", to: &c.Join, value: newAddresses(""), help: "peer addresses `HOST:PORT[,...]` of the cluster to join"},
		{name: "join-token", value: newText(""), help: "`TOKEN` from floe token join, if the cluster requires one (first start)"},
		{name: "join-token-file", value: newText(""), help: "`FILE` with the join token, which keeps it out of the process list; read only before joining"},
		{name: "bootstrap-expect", to: &c.BootstrapExpect, value: newNumber(0, 0, 99), help: "with --join: number of new nodes that bootstrap the cluster (first start)"},
		{name: "rejoin", to: &c.Rejoin, value: newBool(), bare: "true", help: "with --join: join again at start after a removal or a lost data directory, replacing the old member with this ID"},
		{name: "timing", to: &c.Timing, value: newChoice("lan", "lan", "fast", "wan"), help: "preset for heartbeat and election timeouts"},
		{name: "disk-stall", to: &c.DiskStall, value: newDuration(5 * time.Second), help: "how long a disk operation may hang before the node withdraws from Raft"},
		{name: "on-storage-error", to: &c.OnStorageError, value: newChoice("stay", "stay", "exit"), help: "after a disk error: stay to keep delivering from memory, or exit with code 6"},
		{name: "snapshot-threshold", to: &c.SnapshotThreshold, value: newNumber(8192, 1, 1<<40), help: "number of log entries that triggers a snapshot"},
		{name: "snapshot-interval", to: &c.SnapshotInterval, value: newDuration(2 * time.Minute), help: "how often --snapshot-threshold is checked"},
		{name: "auto-remove", to: &c.AutoRemove, value: newOffOrLonger(time.Minute), help: "remove a node that is unreachable for this long (1m at least), or off"},
		{name: "auto-remove-min", to: &c.AutoRemoveMin, value: newNumber(3, 1, 99), help: "minimum number of voters that --auto-remove leaves"},
		{name: "gossip-key-file", value: newText(""), help: "`FILE` with the gossip encryption key in base64; or set FLOE_GOSSIP_KEY"},
	}
}

// gossipKey is the secret of the gossip, nil where there is none.
func gossipKey(file string, std stdio) ([]byte, error) {
	text, _ := std.env("FLOE_GOSSIP_KEY")
	from := "FLOE_GOSSIP_KEY"
	if file != "" {
		b, err := textfile.Read(file)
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
		return nil, usagef("%s: the key is not 16, 24 or 32 bytes in base64", from)
	}
	return key, nil
}
