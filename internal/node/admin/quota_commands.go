package admin

import (
	"context"
	"slices"

	"github.com/whippetmq/whippet/internal/auth/quota"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/wire"
)

func (s *Service) registerQuotas() {
	s.cfg.Broker.Register(broker.Command{
		Run: broker.Handle(s.listQuotasCommand), ActiveLogin: true, Authorize: broker.ByHandler,
		Explain: coarse, Refusal: broker.RefuseWith(func(r *wire.Quotas, why wire.Refusal) { r.Refusal = why }),
	}, broker.Command{
		Run: broker.Handle(s.alterQuotasCommand), ActiveLogin: true, Authorize: broker.ByHandler, Explain: coarse, Refusal: refuseAccessChange,
	})
}

var quotaList = accessList[quota.Entry]{
	names: func(e quota.Entry) [3]string {
		return [3]string{e.Entity.User.Name, e.Entity.ClientID.Name, e.Entity.IP.Name}
	},
	compare: func(a, b quota.Entry) int { return a.Entity.Compare(b.Entity) },
	encode:  func(e quota.Entry) []byte { return (&wire.ListQuotas{Filter: e.Entity.Wire()}).Append(nil) },
	decode: func(key []byte) (e quota.Entry, err error) {
		var q wire.ListQuotas
		if err = q.Decode(key); err == nil {
			e.Entity, err = quota.ParseEntity(q.Filter)
		}
		return e, err
	},
}

// listQuotasCommand answers 9064.
func (s *Service) listQuotasCommand(_ context.Context, a *broker.Access, q *wire.ListQuotas) (wire.Reply, error) {
	reply := new(wire.Quotas)
	entity, err := quota.ParseEntity(q.Filter)
	if err != nil {
		return nil, invalidAccessRequest(err)
	}
	entries, err := s.ListQuotas(a, quota.Filter{Entity: entity})
	if err == nil {
		entries, reply.Total, reply.Next, err = quotaList.page(slices.Values(entries), q.Page)
	}
	for _, e := range entries {
		reply.Quotas = append(reply.Quotas, e.Wire())
	}
	return reply, err
}

// alterQuotasCommand answers 9065.
func (s *Service) alterQuotasCommand(ctx context.Context, a *broker.Access, q *wire.AlterQuotas) (wire.Reply, error) {
	reply, changes := new(wire.AccessChange), make([]quota.Change, len(q.Changes))
	for i, given := range q.Changes {
		var err error
		if changes[i], err = quota.ParseChange(given); err != nil {
			return nil, invalidAccessRequest(err)
		}
	}
	return reply, s.AlterQuotas(ctx, a, changes, q.DryRun)
}
