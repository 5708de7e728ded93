package broker

import (
	"slices"

	"github.com/whippetmq/whippet/internal/auth/quota"
	"github.com/whippetmq/whippet/wire"
)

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
func listQuotasCommand(c *Conn, _ *binding, q *wire.ListQuotas) (wire.Reply, error) {
	a, err := c.adminAccess()
	if err != nil {
		return nil, err
	}
	reply := new(wire.Quotas)
	entity, err := quota.ParseEntity(q.Filter)
	if err != nil {
		return replyOrRefusal(reply, &reply.Refusal, invalidAccessRequest(err))
	}
	entries, err := a.ListQuotas(quota.Filter{Entity: entity})
	if err == nil {
		entries, reply.Total, reply.Next, err = quotaList.page(slices.Values(entries), q.Page)
	}
	for _, e := range entries {
		reply.Quotas = append(reply.Quotas, e.Wire())
	}
	return replyOrRefusal(reply, &reply.Refusal, err)
}

// alterQuotasCommand answers 9065.
func alterQuotasCommand(c *Conn, _ *binding, q *wire.AlterQuotas) (wire.Reply, error) {
	a, err := c.adminAccess()
	if err != nil {
		return nil, err
	}
	reply, changes := new(wire.AccessChange), make([]quota.Change, len(q.Changes))
	for i, given := range q.Changes {
		if changes[i], err = quota.ParseChange(given); err != nil {
			return replyOrRefusal(reply, &reply.Refusal, invalidAccessRequest(err))
		}
	}
	return replyOrRefusal(reply, &reply.Refusal, a.AlterQuotas(c.ctx, changes, q.DryRun))
}
