package server

import (
	"context"

	"github.com/whippetmq/whippet/internal/base/task"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
)

// startMonitor compares the node's disk with those of its peers. It outlasts the other duties, because a shutdown needs the conditions for
// its leadership transfers, and must not wait for a hung probe before them.
func (s *Server) startMonitor() {
	if s.monitor = task.NewGroup(); !s.cfg.Cluster.Enabled {
		return
	}
	s.monitor.Run(func(ctx context.Context) {
		cluster.RunMonitor(ctx, cluster.MonitorConfig{
			Mesh: s.mesh, Host: s.host, Disk: s.disk, Tick: s.cfg.Cluster.HeartbeatTimeout / electionTicks, Logger: s.log,
			Probe:  func() error { return nodedir.Probe(s.fs, s.cfg.Path) },
			Leader: func() uint64 { return s.metadata.Status().Leader },
			Hung:   s.closeStuckConnections,
			Ticked: s.router.ReviewStanding,

			AddressCache: s.cfg.Cluster.AddressCacheTime, Started: s.began,
		})
	})
}

func (s *Server) closeStuckConnections() {
	if !s.broker.Standing().CutOff() {
		return // the other nodes are no better
	}
	s.gateway.CloseStuck()
	if s.kafka != nil {
		s.kafka.CloseStuck(!s.host.LeadsAny())
	}
}
