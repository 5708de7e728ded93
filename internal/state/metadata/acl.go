package metadata

import (
	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// MaxACLBytes limits the encoded bindings or filters of one operation, and the bindings in its reply.
const MaxACLBytes = 32 << 20

// maxExaminedACLs limits the work of one [OpDeleteACLs], during which no other entry is applied.
const maxExaminedACLs = 20 * acl.MaxBindings

// The encoded sizes without the texts.
const (
	filterSize  = 16
	bindingSize = filterSize + 8
)

// ACLs returns the cluster's ACLs; nil = there are none.
func (c *Catalog) ACLs() *acl.Set { return c.acls }

// appendFilter writes resource type, pattern type, operation and permission (u8 each), then name, principal and host.
func appendFilter(dst []byte, f acl.Filter) []byte {
	dst = append(dst, byte(f.Type), byte(f.Pattern), byte(f.Operation), byte(f.Permission))
	return appendText(appendText(appendText(dst, f.Name), f.Principal), f.Host)
}

func (r *reader) filter() acl.Filter {
	f := acl.Filter{
		Type: acl.ResourceType(r.U8()), Pattern: acl.PatternType(r.U8()), Operation: acl.Operation(r.U8()), Permission: acl.Permission(r.U8()),
		Name: r.text(), Principal: r.text(), Host: r.text(),
	}
	if err := f.Validate(); r.OK() && err != nil {
		r.Failf("%v", err)
	}
	return f
}

// appendBinding writes a binding like a filter, and then its origin u64.
func appendBinding(dst []byte, b acl.Binding) []byte {
	return le.AppendUint64(appendFilter(dst, b.Filter()), b.Origin)
}

func (r *reader) binding() acl.Binding {
	f := r.filter()
	b := acl.Binding{
		Type: f.Type, Pattern: f.Pattern, Name: f.Name, Principal: f.Principal, Host: f.Host, Operation: f.Operation, Permission: f.Permission,
		Origin: r.U64(),
	}
	if err := b.Validate(); r.OK() && err != nil {
		r.Failf("%v", err)
	}
	return b
}

func appendBindings(dst []byte, bindings []acl.Binding) []byte {
	dst = le.AppendUint32(dst, uint32(len(bindings)))
	for _, b := range bindings {
		dst = appendBinding(dst, b)
	}
	return dst
}

func (r *reader) bindings() (bindings []acl.Binding) {
	for i, n := 0, r.count(bindingSize); i < n && r.OK(); i++ {
		bindings = append(bindings, r.binding())
	}
	return bindings
}

// appendACLs writes the ACLs of a checkpoint.
func (c *Catalog) appendACLs(dst []byte) []byte {
	dst = le.AppendUint32(dst, uint32(c.acls.Len()))
	for b := range c.acls.All() {
		dst = appendBinding(dst, b)
	}
	return dst
}

func (r *reader) acls() (set *acl.Set) {
	bindings := r.bindings()
	if set = set.With(bindings...); r.OK() && set.Len() != len(bindings) {
		r.Failf("duplicate ACL")
	}
	return set
}

// CreateACLs is the body of [OpCreateACLs]. It adds all bindings or none. They replace a mirror's copies, so that a deletion at its
// source does not remove them, unless it takes them back: see [Catalog.MirrorAdopts].
type CreateACLs struct {
	Actor    Actor
	Bindings []acl.Binding
}

// Append encodes the body of the command.
func (o *CreateACLs) Append(dst []byte) []byte { return o.append(dst) }

func (o *CreateACLs) append(dst []byte) []byte {
	return appendBindings(o.Actor.append(dst), o.Bindings)
}

func (o *CreateACLs) decode(r *reader) {
	o.Actor.decode(r)
	o.Bindings = r.bindings()
}

func (o *CreateACLs) apply(c *change) wire.ErrorCode {
	if c.actAs(o.Actor); !c.allowed(ClusterResource()) {
		return wire.ErrUnauthorized
	}
	next := withoutCopies(c.catalog.acls, o.Bindings, func(origin uint64) bool { return origin != 0 }).With(o.Bindings...)
	if next.Len() > acl.MaxBindings {
		return command.ErrTooManyACLs
	}
	c.putACLs(next)
	return 0
}

func (c *change) putACLs(next *acl.Set) {
	if next != c.catalog.acls {
		c.catalog.acls, c.changed = next, true
		c.leaveAllForbiddenGroups()
	}
}

// DeleteACLs is the body of [OpDeleteACLs]. [DeletedACLs] reads its reply.
type DeleteACLs struct {
	Actor   Actor
	Filters []acl.Filter
}

// Append encodes the body of the command.
func (o *DeleteACLs) Append(dst []byte) []byte { return o.append(dst) }

func (o *DeleteACLs) append(dst []byte) []byte {
	dst = le.AppendUint32(o.Actor.append(dst), uint32(len(o.Filters)))
	for _, f := range o.Filters {
		dst = appendFilter(dst, f)
	}
	return dst
}

func (o *DeleteACLs) decode(r *reader) {
	o.Actor.decode(r)
	for i, n := 0, r.count(filterSize); i < n && r.OK(); i++ {
		o.Filters = append(o.Filters, r.filter())
	}
}

func (o *DeleteACLs) apply(c *change) wire.ErrorCode {
	if c.actAs(o.Actor); !c.allowed(ClusterResource()) {
		return wire.ErrUnauthorized
	}
	if c.catalog.acls.ExaminesMoreThan(maxExaminedACLs, o.Filters) {
		return command.ErrTooManyACLs
	}
	size := 0
	for _, f := range o.Filters {
		for b := range c.catalog.acls.Filter(f) {
			if size += bindingSize + len(b.Name) + len(b.Principal) + len(b.Host); size > MaxACLBytes {
				return command.ErrTooManyACLs
			}
		}
	}
	next, deleted := c.catalog.acls.Without(o.Filters...)
	c.putACLs(next)
	for _, bindings := range deleted {
		c.payload = appendBindings(c.payload, bindings)
	}
	return 0
}

// DeletedACLs returns the bindings that each filter of an [OpDeleteACLs] has deleted.
func DeletedACLs(payload []byte) (deleted [][]acl.Binding, err error) {
	err = decodeBody(payload, func(r *reader) {
		for r.OK() && len(r.Rest()) > 0 {
			deleted = append(deleted, r.bindings())
		}
	})
	return deleted, err
}
