package cli

import (
	"time"

	"floe/cmd/node/internal/server"
)

func rmrSettings(c *server.Config) []setting {
	return []setting{
		{name: "rmr", value: newListener("4560"), help: "listener for RMR messages that floe is to route"},
		{name: "rmr-topics", value: newListener("4563"), help: "listener for RMR messages to topics"},
		{name: "rmr-allow", to: &c.RMRAllow, value: newText(""), help: "`RULES` from where RMR messages of which types may come to --rmr and --rmr-topics: 12010-12099,20000 or *=any, none, address or CIDR; ..."},
		{name: "rtg", value: newListener("4561"), help: "listener of the Route Manager: where RMR apps ask for route tables (RMR_RTG_SVC)"},
		{name: "nbi", value: newListener("off"), help: "listener for the REST calls of an old route manager; its port was 3800"},
		{name: "nbi-config", to: &c.NBIConfig, value: newText(""), help: "`FILE` of an old route manager: message types, platform routes, components, and where its managers are"},
		{name: "rmr-published", to: &c.RMRPublished, value: newText(""), help: "`HOST[:PORT]` that tables name for --rmr; the host also for --rmr-topics"},
		{name: "rtg-published", to: &c.RTGPublished, value: newText(""), help: "`HOST[:PORT]` at which RMR apps reach --rtg, for people"},
		{name: "seed-routes", to: &c.SeedRoutes, value: newText(""), help: "`FILE` with routes for a cluster that never had any; also FLOE_SEED_RT"},
		{name: "probe", to: &c.Probe, value: newBool(), bare: "true", help: "connect to members of groups and withdraw those that two nodes find dead"},
		{name: "refuse-reserved", to: &c.RefuseReserved, value: newBool(), bare: "true", help: "refuse routes for message types 0 to 99, which RMR keeps for itself"},
		{name: "rtg-chunk", to: &c.RTGChunk, value: newSize("16MiB", 1<<10), help: "largest part of a route table that is sent in one message; 4KiB for RMR apps older than 3.8"},
		{name: "app-expire", to: &c.AppExpire, value: newDuration(24 * time.Hour), help: "after how long a silent RMR app is forgotten"},
	}
}
