package admin

import (
	"context"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

const findLogsTimeout = 2 * time.Second

var hasLogCall = route.NodeCall[group.ID, bool]{
	Code: cluster.CodeCoordinatorLog, Effect: command.Read, Request: route.GroupInHeader, Reply: route.Fixed[bool],
}

// findLogs returns [store.Replica.HasLog] of a coordinator by replica ID. It omits the nodes that do not answer or do not know yet.
func (s *Service) findLogs(ctx context.Context, mp metadata.Partition) map[uint8]bool {
	ctx, cancel := context.WithTimeout(ctx, findLogsTimeout)
	defer cancel()
	logs := map[uint8]bool{}
	for _, id := range mp.Holders() {
		if node := cluster.NodeID(id); s.cfg.Peers.Alive(node) {
			if has, err := hasLogCall.Call(ctx, s.cfg.Router, node, mp.Group()); err == nil {
				logs[id] = has
			}
		}
	}
	return logs
}

func (s *Service) serveHasLog(_ context.Context, id group.ID) (bool, error) {
	all := s.cfg.Metadata.Catalog().Coordinators()
	i := slices.IndexFunc(all, func(mp metadata.Partition) bool { return mp.Group() == id })
	if i < 0 {
		return false, wire.ErrResourceNotFound
	}
	if local := s.cfg.Store.Coordinator(all[i]); local != nil {
		if has, known := local.HasLog(); known {
			return has, nil
		}
	}
	return false, wire.ErrTransientNotAccepted
}
