package mirror

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/acl"
	"github.com/whippetmq/whippet/internal/metadata"
)

// syncACLs is copyACLs until the mirror is finished. Locking or dismantling the source afterwards must not affect this cluster's clients.
func (s *topicSync) syncACLs(ctx context.Context) error {
	if cat, m := s.mirror(); m != nil && cat.MirrorFinished(m) {
		s.publish(&s.ofACLs, nil)
		return nil
	}
	return s.copyACLs(ctx)
}

// copyACLs copies the source's ACLs if the mirror asks for that. Otherwise, and while they are unknown, earlier copies stay.
func (s *topicSync) copyACLs(ctx context.Context) error {
	if _, m := s.mirror(); m == nil || !m.ACLs {
		s.publish(&s.ofACLs, nil)
		return nil
	}
	resources, err := s.describeACLs(ctx)
	if errors.Is(err, kerr.SecurityDisabled) {
		s.publish(&s.ofACLs, findings{"no ACLs are copied: the source has no authorizer"})
		return nil
	} else if err != nil {
		return fmt.Errorf("list the source's ACLs: %w", err)
	}
	bindings, problems, err := parseACLs(resources)
	if err != nil {
		return err
	}
	s.publish(&s.ofACLs, problems)
	cat, m := s.mirror()
	if m == nil {
		return nil
	}
	for _, op := range planACLs(cat, m, cat.ACLs(), bindings) {
		lines := append(aclLines("CreateACLs", op.Add), aclLines("DeleteACLs", op.Remove)...)
		if err := s.commitAudited(ctx, metadata.OpCopyACLs, op.Append(nil), lines...); err != nil {
			return fmt.Errorf("store the source's ACLs: %s", explainError(err))
		}
		s.Logger.Info("mirror ACLs changed", "mirror", s.name, "added", len(op.Add), "removed", len(op.Remove))
	}
	return nil
}

func (s *topicSync) describeACLs(ctx context.Context) ([]kmsg.DescribeACLsResponseResource, error) {
	resp, err := (&kmsg.DescribeACLsRequest{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}).RequestWith(ctx, s.source)
	if err == nil {
		_, err = s.source.Topics(ctx, nil) // checks the cluster id, which the response lacks
	}
	if err != nil {
		return nil, err
	}
	return resp.Resources, kerr.ErrorForCode(resp.ErrorCode)
}

// parseACLs returns the bindings of topics, groups and transactional ids. It fails if a deny cannot be stored, since the other bindings
// would then allow more than they do at the source.
func parseACLs(resources []kmsg.DescribeACLsResponseResource) (bindings []acl.Binding, problems findings, err error) {
	for _, r := range resources {
		kind := acl.ResourceType(r.ResourceType)
		if kind != acl.Topic && kind != acl.Group && kind != acl.TransactionalID {
			continue
		}
		for _, a := range r.ACLs {
			b := acl.Binding{
				Type: kind, Pattern: acl.PatternType(r.ResourcePatternType), Name: r.ResourceName,
				Principal: a.Principal, Host: a.Host, Operation: acl.Operation(a.Operation), Permission: acl.Permission(a.PermissionType),
			}
			switch err := b.Validate(); {
			case err == nil:
				bindings = append(bindings, b)
			case b.Permission == acl.Allow:
				problems = append(problems, fmt.Sprintf("the ACL %.300v is not copied: %.200v", b, err))
			default:
				return nil, nil, fmt.Errorf("the ACL %.300v cannot be copied: %w", b, err)
			}
		}
	}
	return bindings, problems, nil
}

// planACLs returns the operations that make a mirror's copies equal to the source's bindings. Those that restrict access come first, so
// no state in between allows what both the old and the new one forbid. A deny that covers a promoted topic stays.
func planACLs(cat localTopics, m *metadata.Mirror, local *acl.Set, atSource []acl.Binding) (ops []metadata.CopyACLs) {
	add, remove := map[acl.Permission][]acl.Binding{}, map[acl.Permission][]acl.Binding{}
	wanted := make(map[acl.Filter]bool, len(atSource))
	for _, b := range atSource {
		promoted, ownDeny := classifyACL(cat, m, b)
		if wanted[b.Filter()] = !ownDeny; !promoted && !ownDeny && !local.Contains(b) {
			add[b.Permission] = append(add[b.Permission], b)
		}
	}
	for b := range local.All() {
		if b.Origin != m.ID || wanted[b.Filter()] {
			continue
		}
		protects := b.Type == acl.Topic && b.Permission == acl.Deny && slices.ContainsFunc(m.Promoted, b.Covers)
		if promoted, ownDeny := classifyACL(cat, m, b); !promoted && !protects || ownDeny {
			remove[b.Permission] = append(remove[b.Permission], b)
		}
	}
	for _, step := range []metadata.CopyACLs{
		{Add: add[acl.Deny], Remove: remove[acl.Allow]},
		{Add: add[acl.Allow], Remove: remove[acl.Deny]},
	} {
		for bindings := range slices.Chunk(step.Remove, itemsPerCommit) {
			ops = append(ops, metadata.CopyACLs{Mirror: m.ID, Remove: bindings})
		}
		for bindings := range slices.Chunk(step.Add, itemsPerCommit) {
			ops = append(ops, metadata.CopyACLs{Mirror: m.ID, Add: bindings})
		}
	}
	return ops
}

// classifyACL recognizes the bindings that are not copied: those that name a promoted topic, whose original may be locked or cleaned up,
// and the deny that a promotion has added at the source.
func classifyACL(cat localTopics, m *metadata.Mirror, b acl.Binding) (promoted, ownDeny bool) {
	if b.Type != acl.Topic || b.Pattern != acl.Literal {
		return false, false
	}
	t := cat.KafkaTopic(b.Name)
	denied := t != nil && t.Mirror != nil && t.Mirror.Mirror == m.ID && t.Mirror.DeniesWrites
	deniesAll := b.Permission == acl.Deny && b.Principal == acl.UserPrefix+acl.Wildcard && b.Host == acl.Wildcard
	return m.HasPromoted(b.Name), denied && deniesAll && b.Operation == acl.Write
}
