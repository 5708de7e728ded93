package metadata

import (
	"math"

	"github.com/whippetmq/whippet/internal/auth/quota"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// MaxQuotaBytes limits the encoded changes of one operation.
const MaxQuotaBytes = 32 << 20

// quotaChangeSize is the encoded size of a change without its names.
const quotaChangeSize = 3*5 + 1 + 8

// Quotas returns the cluster's client quotas; nil = there are none. The pointer changes only when they are altered.
func (c *Catalog) Quotas() *quota.Set { return c.quotas }

// appendQuotaChanges writes a list. Each change has a kind u8 and a name for user, client id and address, then the key u8 and the value
// f64, which is 0 for a removal.
func appendQuotaChanges(dst []byte, changes []quota.Change) []byte {
	dst = le.AppendUint32(dst, uint32(len(changes)))
	for _, c := range changes {
		for _, p := range [...]quota.Part{c.Entity.User, c.Entity.ClientID, c.Entity.IP} {
			dst = appendText(append(dst, byte(p.Kind)), p.Name)
		}
		if c.Remove {
			c.Value = 0
		}
		dst = le.AppendUint64(append(dst, byte(c.Key)), math.Float64bits(c.Value))
	}
	return dst
}

func (r *reader) quotaChanges() (changes []quota.Change) {
	part := func() quota.Part { return quota.Part{Kind: quota.Kind(r.U8()), Name: r.text()} }
	for i, n := 0, r.count(quotaChangeSize); i < n; i++ {
		c := quota.Change{
			Entity: quota.Entity{User: part(), ClientID: part(), IP: part()}, Key: quota.Key(r.U8()), Value: math.Float64frombits(r.U64()),
		}
		c.Remove = c.Value == 0
		if err := c.Validate(); r.OK() && err != nil {
			r.Failf("%v", err)
		}
		if !r.OK() {
			return nil
		}
		changes = append(changes, c)
	}
	return changes
}

// appendQuotas writes the quotas of a checkpoint, as the changes that set them.
func (c *Catalog) appendQuotas(dst []byte) []byte { return appendQuotaChanges(dst, c.quotas.Changes()) }

func (r *reader) quotas() *quota.Set { return (*quota.Set)(nil).With(r.quotaChanges()) }

// AlterQuotas is the body of [OpAlterQuotas]. It applies all changes or none.
type AlterQuotas struct {
	Actor   Actor
	Changes []quota.Change
}

// Append encodes the body of the command.
func (o *AlterQuotas) Append(dst []byte) []byte { return o.append(dst) }

func (o *AlterQuotas) append(dst []byte) []byte {
	return appendQuotaChanges(o.Actor.append(dst), o.Changes)
}

func (o *AlterQuotas) decode(r *reader) {
	o.Actor.decode(r)
	o.Changes = r.quotaChanges()
}

func (o *AlterQuotas) apply(c *change) wire.ErrorCode {
	if c.actAs(o.Actor); !c.allowed(ClusterResource()) {
		return wire.ErrUnauthorized
	}
	next := c.catalog.quotas.With(o.Changes)
	if next.Len() > quota.MaxEntries {
		return command.ErrTooManyQuotas
	}
	c.catalog.quotas, c.changed = next, true
	return 0
}
