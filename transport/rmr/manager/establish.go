package manager

import (
	"context"
	"time"

	"floe/cluster/wake"
	"floe/fsm"
)

// commitEstablished records that this node has sent provisional routes, until ctx is done. The app has then lost its seed
// table, and depends on further tables, so no node may hold them back for [Config.AwaitedFile] again.
func (m *Manager) commitEstablished(ctx context.Context) {
	for wake.On(ctx, m.provisionalSent) {
		for m.cfg.Cluster.View().Routes.Provisional() {
			if _, err := m.propose(ctx, 5*time.Second, fsm.EstablishRoutes{}, origin); err != nil {
				m.log.Debug("first routes not committed as sent, trying again", "error", err)
			}
			if !wake.After(ctx, ackInterval) {
				return
			}
		}
	}
}
