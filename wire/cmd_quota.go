package wire

// The commands in this file manage client quotas. Reading them needs the permission read_users or the cluster's DescribeConfigs, and
// changing them manage_users or the cluster's AlterConfigs.

// QuotaEntity is what quotas apply to: a user, a client id, both, or an IP address.
//
//	list of (type str32, default u8, name str32)
type QuotaEntity []QuotaPart

// QuotaPart is the user, the client id or the address of an entity.
type QuotaPart struct {
	Type string // "user", "client-id" or "ip"
	// Default stands for each user, client id or address that has no quota of its own. Name must then be empty.
	Default bool
	Name    string
}

func (c *coder) quotaEntity(e *QuotaEntity) *coder {
	return c.list((*[]QuotaPart)(e), "entity", 9, func(p *QuotaPart) {
		c.str32(&p.Type, "entity type").bool(&p.Default).str32(&p.Name, "entity name")
	})
}

// Quota is the limits of one entity.
//
//	entity, list of (key str32, value f64)
type Quota struct {
	Entity QuotaEntity
	Values []QuotaValue
}

// QuotaValue is one limit, such as producer_byte_rate. It applies on each node.
type QuotaValue struct {
	Key   string
	Value float64
}

func (c *coder) quotaValue(v *QuotaValue) *coder { return c.str32(&v.Key, "quota key").f64(&v.Value) }

// Append encodes the entry.
func (q Quota) Append(dst []byte) []byte { return q.layout(encoder(dst)).out }

func (q *Quota) layout(c *coder) *coder {
	return c.quotaEntity(&q.Entity).list(&q.Values, "quota values", 12, func(v *QuotaValue) { c.quotaValue(v) })
}

// ListQuotas requests a page of the quotas, sorted by entity (9064). Reply: Quotas.
//
//	entity, page
type ListQuotas struct {
	Filter QuotaEntity // the parts that an entity must have; it may have others
	Page   AccessPage
}

// Code is CodeListQuotas.
func (*ListQuotas) Code() Code { return CodeListQuotas }

// Append encodes the body.
func (l *ListQuotas) Append(dst []byte) []byte { return l.layout(encoder(dst)).out }

// Decode reads the body.
func (l *ListQuotas) Decode(src []byte) error { return l.layout(decoder(l, src)).err() }

func (l *ListQuotas) layout(c *coder) *coder { return c.quotaEntity(&l.Filter).accessPage(&l.Page) }

// Quotas is the reply to ListQuotas.
//
//	refusal, total u32, next str32, list of quotas
type Quotas struct {
	Refusal Refusal
	Total   uint32 // on all pages
	Next    string // empty on the last page
	Quotas  []Quota
}

// Append encodes the payload.
func (l *Quotas) Append(dst []byte) []byte { return l.layout(encoder(dst)).out }

// Decode reads the payload.
func (l *Quotas) Decode(src []byte) error { return l.layout(decoder(l, src)).err() }

func (l *Quotas) layout(c *coder) *coder {
	return c.refusal(&l.Refusal).u32(&l.Total).str32(&l.Next, "cursor").list(&l.Quotas, "quotas", 8, func(q *Quota) { q.layout(c) })
}

// QuotaChange sets or removes one limit. Removing a limit that is not set has no effect.
//
//	entity, key str32, value f64, remove u8
type QuotaChange struct {
	Entity QuotaEntity
	QuotaValue
	Remove bool
}

// AlterQuotas makes all of its changes, in order, or none (9065). Reply: AccessChange.
//
//	dry run u8, list of changes
type AlterQuotas struct {
	DryRun  bool
	Changes []QuotaChange
}

// Code is CodeAlterQuotas.
func (*AlterQuotas) Code() Code { return CodeAlterQuotas }

// Append encodes the body.
func (a *AlterQuotas) Append(dst []byte) []byte { return a.layout(encoder(dst)).out }

// Decode reads the body.
func (a *AlterQuotas) Decode(src []byte) error { return a.layout(decoder(a, src)).err() }

func (a *AlterQuotas) layout(c *coder) *coder {
	return c.bool(&a.DryRun).list(&a.Changes, "changes", 17, func(e *QuotaChange) {
		c.quotaEntity(&e.Entity).quotaValue(&e.QuotaValue).bool(&e.Remove)
	})
}
