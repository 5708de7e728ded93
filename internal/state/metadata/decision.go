package metadata

import "github.com/whippetmq/whippet/internal/auth/acl"

// Reason is the step of [Catalog.Authorize] that has decided.
type Reason uint8

// Reasons. Those from ByRoot on allow.
const (
	NoMatch Reason = iota
	Inactive
	DeniedByACL
	// Claimed means that an ACL allows the group or transactional id to someone else, so that permissions do not cover it.
	Claimed
	ByRoot
	ByPermission
	ByACL
	// ByOwnership allows a Kafka group or a transactional id only if its coordinator's rule on owners agrees.
	ByOwnership
)

// Decision is the result of [Catalog.Authorize]. The zero value denies.
type Decision struct {
	Reason Reason
	// ACL is set with DeniedByACL and ByACL, and must not be changed.
	ACL *acl.Binding
}

// Allowed reports whether the request may proceed.
func (d Decision) Allowed() bool { return d.Reason >= ByRoot }

// String names the deciding rule.
func (d Decision) String() string {
	switch d.Reason {
	case Inactive:
		return "the user is inactive or does not exist"
	case DeniedByACL, ByACL:
		return "ACL " + d.ACL.String()
	case Claimed:
		return "an ACL reserves the name for its principal"
	case ByRoot:
		return "the root user"
	case ByPermission:
		return "a permission of the user"
	case ByOwnership:
		return "the user's permissions, unless another user owns it or, for a group, it has offsets in a topic that the user may not poll"
	}
	return "no ACL or permission allows it"
}

// Check is a decision with its question.
type Check struct {
	Action   Action
	Resource Resource
	Decision Decision
}

// Append encodes a check for the node that has forwarded the request.
func (c *Check) Append(dst []byte) []byte {
	dst = append(dst, byte(c.Action.Rule), byte(c.Action.Operation), byte(c.Resource.Type), byte(c.Decision.Reason))
	dst = le.AppendUint32(le.AppendUint32(appendText(dst, c.Resource.Name), c.Resource.Stream), c.Resource.Topic)
	if c.Decision.ACL != nil {
		dst = appendBinding(dst, *c.Decision.ACL)
	}
	return dst
}

// DecodeCheck reads what [Check.Append] wrote, and returns nil for anything else.
func DecodeCheck(b []byte) *Check {
	c := new(Check)
	if decodeBody(b, func(r *reader) {
		c.Action = Action{Rule(r.U8()), acl.Operation(r.U8())}
		c.Resource.Type, c.Decision.Reason = acl.ResourceType(r.U8()), Reason(r.U8())
		c.Resource.Name, c.Resource.Stream, c.Resource.Topic = r.text(), r.U32(), r.U32()
		if c.Decision.Reason == DeniedByACL || c.Decision.Reason == ByACL {
			c.Decision.ACL = new(r.binding())
		}
	}) != nil {
		return nil
	}
	return c
}
