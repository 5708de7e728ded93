package wire

import "math"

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

func (e QuotaEntity) append(dst []byte) []byte {
	return appendEach(dst, e, func(dst []byte, p QuotaPart) []byte {
		return appendStr32(appendBool(appendStr32(dst, p.Type), p.Default), p.Name)
	})
}

func (r *reader) quotaEntity() QuotaEntity {
	return readEach(r, "entity", 9, func() QuotaPart { return QuotaPart{r.str32("entity type"), r.bool(), r.str32("entity name")} })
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

func appendQuotaValue(dst []byte, v QuotaValue) []byte {
	return le.AppendUint64(appendStr32(dst, v.Key), math.Float64bits(v.Value))
}

func (r *reader) quotaValue() QuotaValue {
	return QuotaValue{r.str32("quota key"), math.Float64frombits(r.u64())}
}

// Append encodes the entry.
func (q Quota) Append(dst []byte) []byte {
	return appendEach(q.Entity.append(dst), q.Values, appendQuotaValue)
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
func (l *ListQuotas) Append(dst []byte) []byte { return l.Page.append(l.Filter.append(dst)) }

// Decode reads the body.
func (l *ListQuotas) Decode(src []byte) error {
	r := reader{b: src}
	*l = ListQuotas{r.quotaEntity(), r.accessPage()}
	return r.err()
}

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
func (l *Quotas) Append(dst []byte) []byte {
	dst = appendStr32(le.AppendUint32(l.Refusal.append(dst), l.Total), l.Next)
	return appendEach(dst, l.Quotas, func(dst []byte, q Quota) []byte { return q.Append(dst) })
}

// Decode reads the payload.
func (l *Quotas) Decode(src []byte) error {
	r := reader{b: src}
	*l = Quotas{r.refusal(), r.u32(), r.str32("cursor"), readEach(&r, "quotas", 8, func() Quota {
		return Quota{r.quotaEntity(), readEach(&r, "quota values", 12, r.quotaValue)}
	})}
	return r.err()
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
func (a *AlterQuotas) Append(dst []byte) []byte {
	return appendEach(appendBool(dst, a.DryRun), a.Changes, func(dst []byte, c QuotaChange) []byte {
		return appendBool(appendQuotaValue(c.Entity.append(dst), c.QuotaValue), c.Remove)
	})
}

// Decode reads the body.
func (a *AlterQuotas) Decode(src []byte) error {
	r := reader{b: src}
	*a = AlterQuotas{r.bool(), readEach(&r, "changes", 17, func() QuotaChange {
		return QuotaChange{r.quotaEntity(), r.quotaValue(), r.bool()}
	})}
	return r.err()
}
