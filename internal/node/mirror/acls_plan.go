package mirror

import (
	"fmt"
	"iter"
	"slices"
	"sort"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// localAccess is the part of the catalog that the planning of ACLs reads.
type localAccess interface {
	KafkaTopic(name string) *metadata.Topic
	Topics() iter.Seq[*metadata.Topic]
	ACLs() *acl.Set
	MirrorAdopts(acl.Binding) bool
}

// aclScope decides which cluster owns an ACL. Until a mirror's first promotion, the source owns all that it has. Afterwards applications
// run here, and the source may be locked or dismantled, so it decides only the access to the topics that are still being copied.
type aclScope struct {
	cat    localAccess
	mirror *metadata.Mirror
	// The sorted names of the topics that are being copied, of all others, and of those together with the promoted ones that are gone.
	copied, own, protected []string
}

func newACLScope(cat localAccess, m *metadata.Mirror, incoming []topicPair) *aclScope {
	s := &aclScope{cat: cat, mirror: m}
	if s.sourceOwnsAll() {
		return s
	}
	for _, pair := range incoming {
		s.copied = append(s.copied, pair.source.name)
	}
	for t := range cat.Topics() {
		if t.ReadOnly() && t.Mirror.Mirror == m.ID {
			s.copied = append(s.copied, t.Kafka.Name)
		} else {
			s.own = append(s.own, t.Kafka.Name)
		}
	}
	s.protected = slices.Concat(s.own, m.Promoted)
	for _, names := range [][]string{s.copied, s.own, s.protected} {
		slices.Sort(names)
	}
	return s
}

func (s *aclScope) sourceOwnsAll() bool { return len(s.mirror.Promoted) == 0 }

// sourceOwns reports whether a binding is added and removed as it is at the source.
func (s *aclScope) sourceOwns(b acl.Binding) bool {
	return s.sourceOwnsAll() || b.Type == acl.Topic && len(coveredBy(b, s.copied)) > 0 && len(coveredBy(b, s.protected)) == 0
}

// isPromotionDeny recognizes the deny that a promotion has added at the source, which is never copied.
func (s *aclScope) isPromotionDeny(b acl.Binding) bool {
	if b.Type != acl.Topic || b.Pattern != acl.Literal || b.Permission != acl.Deny || b.Operation != acl.Write ||
		b.Principal != deniedPrincipal || b.Host != deniedHost {
		return false
	}
	t := s.cat.KafkaTopic(b.Name)
	return t != nil && t.Mirror != nil && t.Mirror.Mirror == s.mirror.ID && t.Mirror.DeniesWrites
}

var errTooManyCopies = fmt.Errorf("the copies would exceed the limit of %d ACLs", acl.MaxBindings)

// plan returns the operations that make the mirror's copies follow the source's bindings, and reports the changes that it leaves out.
func (s *aclScope) plan(atSource []acl.Binding, problems *findings) ([]metadata.CopyACLs, error) {
	var changes aclChanges
	local, wanted := s.cat.ACLs(), make(map[acl.Filter]bool, len(atSource))
	follow := func(b acl.Binding) {
		if !wanted[b.Filter()] && (!local.Contains(b) || s.cat.MirrorAdopts(b)) {
			changes.add[b.Permission] = append(changes.add[b.Permission], b)
		}
		wanted[b.Filter()] = true
	}
	for _, b := range atSource {
		switch {
		case s.isPromotionDeny(b):
		case s.sourceOwns(b), local.Contains(b) && b.Type == acl.Topic && len(coveredBy(b, s.copied)) > 0:
			follow(b)
		case local.Contains(b):
			wanted[b.Filter()] = true
		case b.Type == acl.Topic:
			for _, literal := range narrowTo(b, s.copied) {
				follow(literal)
			}
		default:
			*problems = append(*problems, fmt.Sprintf("the ACL %.300v is not copied after a promotion: add it here, or remove it at the source", b))
		}
		if len(wanted) > acl.MaxBindings {
			return nil, errTooManyCopies
		}
	}
	for b := range local.All() {
		if b.Origin == s.mirror.ID && !wanted[b.Filter()] {
			s.planRemoval(b, &changes, problems)
		}
		if len(changes.retain) > acl.MaxBindings {
			return nil, errTooManyCopies
		}
	}
	return changes.operations(s.mirror.ID), nil
}

// planRemoval handles a copy that the source no longer has.
func (s *aclScope) planRemoval(b acl.Binding, changes *aclChanges, problems *findings) {
	switch {
	case s.sourceOwns(b), s.isPromotionDeny(b):
	case b.Type == acl.Topic && len(coveredBy(b, s.copied)) == 0:
		return
	case b.Type == acl.Topic && b.Permission == acl.Allow:
		changes.retain = append(changes.retain, narrowTo(b, s.own)...)
	default:
		*problems = append(*problems, fmt.Sprintf(
			"the source has removed the ACL %.300v, which stays after a promotion: remove it here, or add it here to keep it", b))
		return
	}
	changes.remove[b.Permission] = append(changes.remove[b.Permission], b)
}

// coveredBy returns those of the sorted names that a binding covers, which are adjacent.
func coveredBy(b acl.Binding, names []string) []string {
	if b.Pattern == acl.Literal && b.Name == acl.Wildcard {
		return names
	}
	first, _ := slices.BinarySearch(names, b.Name)
	names = names[first:]
	return names[:sort.Search(len(names), func(i int) bool { return !b.Covers(names[i]) })]
}

// narrowTo returns a literal binding for each of the sorted names that b covers.
func narrowTo(b acl.Binding, names []string) (literals []acl.Binding) {
	for _, name := range coveredBy(b, names) {
		b.Pattern, b.Name = acl.Literal, name
		literals = append(literals, b)
	}
	return literals
}

// aclChanges collects the changes to a mirror's copies.
type aclChanges struct {
	add, remove [acl.Allow + 1][]acl.Binding // by permission
	retain      []acl.Binding                // the parts of removed allows that stay
}

// operations puts the changes that restrict access first, so no state in between allows what both the old and the new one forbid.
func (c *aclChanges) operations(mirror uint64) (ops []metadata.CopyACLs) {
	for _, step := range []metadata.CopyACLs{
		{Add: c.retain},
		{Add: c.add[acl.Deny], Remove: c.remove[acl.Allow]},
		{Add: c.add[acl.Allow], Remove: c.remove[acl.Deny]},
	} {
		for bindings := range slices.Chunk(step.Remove, itemsPerCommit) {
			ops = append(ops, metadata.CopyACLs{Mirror: mirror, Remove: bindings})
		}
		for bindings := range slices.Chunk(step.Add, itemsPerCommit) {
			ops = append(ops, metadata.CopyACLs{Mirror: mirror, Add: bindings})
		}
	}
	return ops
}
