package cluster

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/replica/transport"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// confirmLimit bounds confirmCopy. The peers may have to elect a leader first; if that takes longer, the next start asks again.
const confirmLimit = 5 * time.Second

// confirmCopy reports whether the metadata has a leader and a quorum without this node, whose log is unreadable. That leader has every
// committed entry. It uses exchanges, because the links start only after the metadata.
func (m *Membership) confirmCopy(ctx context.Context) bool {
	t := m.table.Load()
	if voters := t.Metadata.Members; len(voters) == 2 && slices.Contains(voters, m.local.Self.ID) {
		return false // the other voter can only have a lease from this node's previous process
	}
	c := m.mesh.cfg.Transport
	c.Logger, c.Hello.Newest = m.local.Logger, metadata.Newest
	guest := transport.NewGuest(c)
	defer guest.Close()
	ctx, cancel := context.WithTimeout(ctx, confirmLimit)
	defer cancel()
	request := m.announcement()
	request.AskQuorum = true
	var confirmed atomic.Bool
	var wg sync.WaitGroup
	for _, p := range m.mesh.roster.Load().peers(m.mesh.self) {
		wg.Go(func() {
			reply, err := announce(ctx, guest, p.Address, request)
			if err == nil && reply.HasQuorum && reply.Cluster == request.Cluster && !reply.Founding && !reply.table().Unrelated(t) {
				confirmed.Store(true)
				cancel()
			}
		})
	}
	wg.Wait()
	return confirmed.Load()
}
