package cli

import (
	"time"

	"floe/cmd/node/internal/server"
)

func rmrSettings(c *server.Config) []setting {
	return []setting{
		{name: "rmr", value: newListener("4560"), help: "listener for RMR messages to relay"},
		{name: "rmr-topics", value: newListener("4563"), help: "listener for RMR messages to topics"},
		{name: "rmr-allow", to: &c.RMRAllow, value: newText(""), help: "access `RULES` by message type for --rmr and --rmr-topics: 12010-12099,20000 or *=any, none, address or CIDR; ..."},
		{name: "rtg", value: newListener("4561"), help: "route manager listener, where RMR applications request tables (RMR_RTG_SVC)"},
		{name: "nbi", value: newListener("off"), help: "listener for rtmgr's REST API; rtmgr uses port 3800"},
		{name: "nbi-config", to: &c.NBIConfig, value: newText(""), help: "rtmgr configuration `FILE`: message types, platform routes, components and manager URLs"},
		{name: "rmr-published", to: &c.RMRPublished, value: newText(""), help: "`HOST[:PORT]` of --rmr in route tables; the host also applies to --rmr-topics"},
		{name: "rtg-published", to: &c.RTGPublished, value: newText(""), help: "`HOST[:PORT]` to display for --rtg"},
		{name: "seed-routes", to: &c.SeedRoutes, value: newText(""), help: "`FILE` with initial routes, loaded once; also FLOE_SEED_RT"},
		{name: "routes-file", to: &c.RoutesFile, value: newText(""), help: "`FILE` with routes, reloaded atomically whenever it changes"},
		{name: "probe", to: &c.Probe, value: newBool(), bare: "true", help: "health-check the members of route groups, and withdraw those that two nodes cannot reach"},
		{name: "refuse-reserved", to: &c.RefuseReserved, value: newBool(), bare: "true", help: "refuse routes for message types 0 to 99, which RMR reserves"},
		{name: "rtg-chunk", to: &c.RTGChunk, value: newSize("16MiB", 1<<10), help: "largest route table message; use 4KiB for RMR older than 3.8"},
		{name: "app-expire", to: &c.AppExpire, value: newDuration(24 * time.Hour), help: "forget an RMR application that is unreachable for this long"},
	}
}
