package admin

import (
	"context"
	"errors"

	"github.com/whippetmq/whippet/internal/auth/quota"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

var (
	errQuotasNeedUpgrade = command.Refusef(wire.ErrFeatureUnavailable, "setting quotas %s", metadata.NeedsUpgrade)
	errTooManyQuotas     = command.Refusef(command.ErrTooManyQuotas, "at most %d entities can have quotas", quota.MaxEntries)
	errLargeQuotaChange  = command.Refusef(command.ErrTooManyQuotas,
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
	case !a.Catalog.Supports(metadata.Quotas):
		return errQuotasNeedUpgrade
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
