package http

import (
	"maps"
	"slices"

	"github.com/whippetmq/whippet/internal/auth/quota"
	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

func listQuotas(c *call) error {
	c.refuseUnknown("user", "client_id", "ip", "search", "after", "limit")
	q := &wire.ListQuotas{Page: c.accessPage()}
	for parameter, entityType := range map[string]string{"user": quota.TypeUser, "client_id": quota.TypeClientID, "ip": quota.TypeIP} {
		if c.values.Has(parameter) {
			q.Filter = append(q.Filter, wire.QuotaPart{Type: entityType, Name: c.values.Get(parameter)})
		}
	}
	return answerAccess(c, q, func(l *wire.Quotas) (any, wire.Refusal) { return apijson.QuotaListOf(l), l.Refusal })
}

func alterQuotas(c *call) error {
	var b struct {
		Entity []apijson.QuotaPart
		Set    map[string]optionText
		Delete []string
		DryRun bool `json:"dry_run"`
	}
	c.refuseUnknown()
	c.body(&b, "entity")
	entity, q := c.quotaEntity(b.Entity), &wire.AlterQuotas{DryRun: b.DryRun}
	for _, key := range slices.Sorted(maps.Keys(b.Set)) {
		value, err := units.ParseQuota(key, string(b.Set[key]))
		if err != nil {
			c.badRequest("%.200s", err)
		}
		q.Changes = append(q.Changes, wire.QuotaChange{Entity: entity, QuotaValue: wire.QuotaValue{Key: key, Value: value}})
	}
	for _, key := range b.Delete {
		if _, set := b.Set[key]; set {
			c.unprocessable("delete", "names a quota that is also in `set`")
		}
		q.Changes = append(q.Changes, wire.QuotaChange{Entity: entity, QuotaValue: wire.QuotaValue{Key: key}, Remove: true})
	}
	if len(q.Changes) == 0 {
		c.unprocessable("set", "or `delete` must name a quota")
	}
	return answerAccess(c, q, func(r *wire.AccessChange) (any, wire.Refusal) {
		return map[string]bool{"updated": !b.DryRun}, r.Refusal
	})
}

func (c *call) quotaEntity(parts []apijson.QuotaPart) (entity wire.QuotaEntity) {
	for _, p := range parts {
		part := wire.QuotaPart{Type: p.Type, Default: p.Default}
		if p.Default == (p.Name != nil) {
			c.unprocessable("entity", "must have either `name` or `default` in each part")
		} else if p.Name != nil {
			part.Name = *p.Name
		}
		entity = append(entity, part)
	}
	return entity
}
