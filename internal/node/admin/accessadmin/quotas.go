package accessadmin

import (
	"context"
	"errors"
	"slices"

	"github.com/whippetmq/whippet/internal/auth/quota"
	"github.com/whippetmq/whippet/internal/node/admin/handler"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

func (s *Service) registerQuotas() {
	s.cfg.Broker.Register(broker.Command{
		Run: broker.Handle(s.listQuotasCommand), ActiveLogin: true, Authorize: broker.ByHandler,
		Explain: handler.Coarse, Refusal: broker.RefuseWith(func(r *wire.Quotas, why wire.Refusal) { r.Refusal = why }),
	}, broker.Command{
		Run: broker.Handle(s.alterQuotasCommand), ActiveLogin: true, Authorize: broker.ByHandler,
		Explain: handler.Coarse, Refusal: refuseAccessChange,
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

var (
	errTooManyQuotas    = command.Refusef(command.ErrTooManyQuotas, "at most %d entities can have quotas", quota.MaxEntries)
	errLargeQuotaChange = command.Refusef(command.ErrTooManyQuotas,
		"one request can change at most %d MiB of quotas: split it", metadata.MaxQuotaBytes>>20)
)

// authorizeQuotas catches up with the metadata leader, so that a list includes every acknowledged change, and authorizes an action.
func authorizeQuotas(a *broker.Access, action metadata.Action) error {
	if !a.SyncCatalog() {
		return wire.ErrTransientNotAccepted
	}
	return a.RequireCluster(action)
}

// ListQuotas returns the entries that a filter selects, sorted by entity.
func (s *Service) ListQuotas(a *broker.Access, filter quota.Filter) ([]quota.Entry, error) {
	if err := authorizeQuotas(a, metadata.ActionReadQuotas); err != nil {
		return nil, err
	}
	if err := filter.Validate(); err != nil {
		return nil, command.Refusef(command.ErrInvalidQuota, "%v", err)
	}
	return a.Catalog.Quotas().Filter(filter), nil
}

// AlterQuotas applies all changes or none, and returns when all live nodes enforce them. Without changes it only authorizes the user.
func (s *Service) AlterQuotas(ctx context.Context, a *broker.Access, changes []quota.Change, validateOnly bool) error {
	if err := authorizeQuotas(a, metadata.ActionManageQuotas); err != nil || len(changes) == 0 {
		return err
	}
	for _, c := range changes {
		if err := c.Validate(); err != nil {
			return command.Refusef(command.ErrInvalidQuota, "%v", err)
		}
	}
	body := (&metadata.AlterQuotas{Actor: a.Actor(), Changes: changes}).Append(nil)
	switch {
	case len(body) > metadata.MaxQuotaBytes:
		return errLargeQuotaChange
	case validateOnly && a.Catalog.Quotas().With(changes).Len() > quota.MaxEntries:
		return errTooManyQuotas
	case validateOnly:
		return nil
	}
	res, err := a.Commit(ctx, metadata.OpAlterQuotas, body)
	auditList(a, err, res.Index, "AlterQuotas", "quotas", changes)
	if errors.Is(err, command.ErrTooManyQuotas) {
		return errTooManyQuotas
	} else if err == nil {
		logList(a, res.Index, "AlterQuotas", "quotas", changes)
	}
	return err
}
