package manager

import (
	"context"
	"encoding/base64"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"floe/fsm"
	"floe/transport/rmr/proto"
)

// This file finds out from an app which node sent its table. See "The origin of a table" in DESIGN.md.

const (
	// idQuery is an update without records and without an id. The library acknowledges it with the previous table's id.
	idQuery = "updatert|start\nupdatert|end\n"
	// maxCandidates limits the control addresses that are dialed, and maxQueries those that get an idQuery.
	maxCandidates, maxQueries = 256, 3
	// queryTimeout limits the search for running apps, and then each idQuery.
	queryTimeout = 3 * time.Second
)

// tableID returns an id that starts with the version, for human readers. The number and the node make it unique. The
// node's peer address is encoded because an id may not contain colons.
func tableID(snap *snapshot, number uint64, node string) string {
	id := fmt.Sprintf("%d.%d-%s", snap.version, number, snap.cluster)
	if snap.peer != "" {
		id += "_" + base64.RawURLEncoding.EncodeToString([]byte(snap.peer))
	}
	return id + "." + node
}

// clusterTag returns the start of the cluster's id.
func clusterTag(v *fsm.View) string { return v.ClusterID[:min(8, len(v.ClusterID))] }

// tableIDStart matches the start of a table id. Its group is the clusterTag, which ids lack up to v0.12.0.
var tableIDStart = regexp.MustCompile(`^\d+\.\d+(?:-([0-9a-f]{8}))?[._]`)

// isOfOtherCluster reports whether a text starts with the table id of another cluster than that of v.
func isOfOtherCluster(text string, v *fsm.View) bool {
	match := tableIDStart.FindStringSubmatch(text)
	return match != nil && match[1] != "" && match[1] != clusterTag(v)
}

// isFromFloe reports whether a node has sent a table message. Its transaction id is then the start of the table id.
func isFromFloe(msg *proto.Message) bool { return len(msg.Src) == 0 && tableIDStart.Match(msg.XID[:]) }

// peerIn returns the peer address in a table id, or "".
func peerIn(id string) string {
	_, rest, _ := strings.Cut(id, "_")
	encoded, _, _ := strings.Cut(rest, ".")
	peer, err := base64.RawURLEncoding.DecodeString(encoded)
	if err != nil {
		return ""
	}
	if _, _, err := net.SplitHostPort(string(peer)); err != nil {
		return ""
	}
	return string(peer)
}

// TableOrigins asks some running apps of a backup which nodes sent their current tables, and returns the peer addresses
// of those nodes, apart from the known ones. It changes no route, and takes at most 6 s.
func TableOrigins(ctx context.Context, backup *fsm.View, known []string) []string {
	cfg := Config{}.withDefaults()
	return cfg.tableOrigins(ctx, backup, known)
}

func (c *Config) tableOrigins(ctx context.Context, backup *fsm.View, known []string) []string {
	checks, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	addresses := servedAddresses(backup)
	peers := make([]string, len(addresses))
	var queries atomic.Int32
	var wg sync.WaitGroup
	for i, address := range addresses {
		wg.Go(func() {
			// A paused app would find the connection closed, and never acknowledge again.
			if c.isReading(checks, address) && queries.Add(1) <= maxQueries {
				peers[i] = peerIn(c.queryID(ctx, address))
			}
		})
	}
	wg.Wait()
	slices.Sort(peers)
	return slices.DeleteFunc(slices.Compact(peers), func(peer string) bool { return peer == "" || slices.Contains(known, peer) })
}

// servedAddresses returns control addresses to which a cluster with the state v would send route tables.
func servedAddresses(v *fsm.View) []string {
	if v.Distribution.Standby || v.Routes.MapOnly {
		return nil
	}
	var all []string
	for _, a := range v.Apps {
		if wasServed(a) {
			all = append(all, a.Control...)
		}
	}
	return slices.DeleteFunc(all[:min(len(all), maxCandidates)], v.Routes.Facts.IsDataPort)
}

// queryID returns the text of an app's response to idQuery, which starts with a table id, or "".
func (c *Config) queryID(ctx context.Context, address string) string {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	nc, err := c.connect(ctx, address)
	if err != nil {
		return ""
	}
	defer nc.Close()
	defer context.AfterFunc(ctx, func() { _ = nc.Close() })()
	query, err := proto.Append(nil, &proto.Message{Type: proto.TypeTable, SubID: proto.NoSubID, Payload: []byte(idQuery)})
	if err != nil {
		return ""
	}
	if _, err := nc.Write(query); err != nil {
		return ""
	}
	frame, err := proto.NewReader(nc, maxFrame).Next()
	if err != nil {
		return ""
	}
	var response proto.Message
	if err := proto.Parse(frame, &response); err != nil {
		return ""
	}
	return proto.ParseAck(response.Payload).Text
}
