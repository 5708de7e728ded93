package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// syncACLs is copyACLs until the mirror is finished. Locking or dismantling the source afterwards must not affect this cluster's clients.
func (s *topicSync) syncACLs(ctx context.Context) error {
	if cat, m := s.mirror(); m != nil && cat.MirrorFinished(m) {
		s.publish(&s.ofACLs, nil)
		return nil
	}
	return s.copyACLs(ctx)
}

// copyACLs copies the source's ACLs if the mirror asks for that. Otherwise, and while they are unknown, earlier copies stay. incoming has
// the topics that the mirror is about to create.
func (s *topicSync) copyACLs(ctx context.Context, incoming ...topicPair) error {
	cat, m := s.mirror()
	if m == nil || !m.ACLs {
		s.publish(&s.ofACLs, nil)
		return nil
	}
	described, err := s.describeACLs(ctx, revokedUsers(cat.ACLs(), m))
	if errors.Is(err, kerr.SecurityDisabled) {
		s.publish(&s.ofACLs, findings{"no ACLs are copied: the source has no authorizer"})
		return nil
	} else if err != nil {
		return fmt.Errorf("list the source's ACLs: %w", err)
	}
	lost, err := s.findLostTopics(ctx, described.fromWhippet) // after the ACLs, and it checks the cluster id, which their response lacks
	if err != nil {
		return fmt.Errorf("list the source's topics: %w", err)
	}
	bindings, problems, err := parseACLs(described.resources)
	if err != nil {
		return err
	}
	bindings = append(bindings, denyUsers(described.revoked, &problems)...)
	if cat, m = s.mirror(); m == nil {
		return nil
	}
	ops, err := newACLScope(cat, m, incoming).plan(bindings, lost, &problems)
	if err != nil {
		return err
	}
	s.publish(&s.ofACLs, problems)
	for _, op := range ops {
		lines := append(aclLines("CreateACLs", op.Add), aclLines("DeleteACLs", op.Remove)...)
		if err := s.commitAudited(ctx, metadata.OpCopyACLs, op.Append(nil), lines...); err != nil {
			return fmt.Errorf("store the source's ACLs: %s", explainError(err))
		}
		s.Logger.Info("mirror ACLs changed", "mirror", s.name, "added", len(op.Add), "removed", len(op.Remove))
	}
	return nil
}

// lostTopics has the names of the unpromoted topics that the source has deleted or recreated.
type lostTopics struct {
	all []string
	// doubtful omits those that were purged or recreated while the source kept its other state, so that a missing allow is a revocation.
	doubtful []string
}

// samePass is the time within which topics count as created together.
const samePass = 5 * time.Second

// findLostTopics takes an unchanged topic as proof that the source has kept its state, if that topic's copy predates the loss. Whippet
// needs no such proof: unlike Kafka, it cannot lose its state and keep its cluster id.
func (s *topicSync) findLostTopics(ctx context.Context, isWhippet bool) (lost lostTopics, _ error) {
	topics := s.topicsWhere((*metadata.Topic).ReadOnly)
	found, err := s.source.Topics(ctx, namesOf(topics))
	oldestUnchanged := uint64(math.MaxUint64)
	for _, t := range topics {
		if checkTopic(t.Mirror, found[t.Kafka.Name]) == nil {
			oldestUnchanged = min(oldestUnchanged, t.CreatedAt)
		}
	}
	for _, t := range topics {
		why := checkTopic(t.Mirror, found[t.Kafka.Name])
		if !errors.Is(why, kerr.UnknownTopicOrPartition) && !isRecreated(why) {
			continue
		}
		lost.all = append(lost.all, t.Kafka.Name)
		existed := max(t.Mirror.Synced, t.CreatedAt+uint64(samePass.Microseconds()))
		if keptState := isWhippet || oldestUnchanged <= existed; !isRecreated(why) || !keptState {
			lost.doubtful = append(lost.doubtful, t.Kafka.Name)
		}
	}
	return lost, err
}

// sourceACLs is the source's response to DescribeAcls.
type sourceACLs struct {
	resources   []kmsg.DescribeACLsResponseResource
	revoked     []string
	fromWhippet bool // 0.4.0 or later
}

// describeACLs also returns the source's revoked users. Kafka and older releases do not tell, so the known ones then stay revoked.
func (s *topicSync) describeACLs(ctx context.Context, known []string) (sourceACLs, error) {
	req := &kmsg.DescribeACLsRequest{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}
	req.UnknownTags.Set(metadata.RevokedUsersTag, metadata.EncodeUserNames(known))
	resp, err := req.RequestWith(ctx, s.source)
	if err != nil {
		return sourceACLs{}, err
	}
	described := sourceACLs{resources: resp.Resources, revoked: known}
	resp.UnknownTags.Each(func(tag uint32, field []byte) {
		if tag == metadata.RevokedUsersTag {
			described.fromWhippet = true
			described.revoked, err = metadata.DecodeUserNames(field)
		}
	})
	return described, cmp.Or(kerr.ErrorForCode(resp.ErrorCode), err)
}

// denyUsers returns the bindings that stand for the deactivation of users at the source. They also bind a user that does not exist here
// until its certificate or token logs in.
func denyUsers(names []string, problems *findings) (denies []acl.Binding) {
	for _, user := range names {
		if user == acl.Wildcard {
			*problems = append(*problems, `the deactivation of the user "*" is not copied, because a deny for that name would apply to all users`)
			continue
		}
		for _, kind := range []acl.ResourceType{acl.Topic, acl.Group, acl.TransactionalID, acl.Cluster} {
			b := acl.Binding{
				Type: kind, Pattern: acl.Literal, Name: acl.Wildcard,
				Principal: acl.UserPrefix + user, Host: acl.Wildcard, Operation: acl.All, Permission: acl.Deny,
			}
			if kind == acl.Cluster {
				b.Name = acl.ClusterName
			}
			denies = append(denies, b)
		}
	}
	return denies
}

// revokedUsers is the inverse of denyUsers. A mirror has no other bindings on the cluster.
func revokedUsers(local *acl.Set, m *metadata.Mirror) (names []string) {
	for b := range local.Filter(acl.Filter{Type: acl.Cluster, Pattern: acl.Literal, Name: acl.ClusterName}) {
		if b.Origin == m.ID {
			names = append(names, strings.TrimPrefix(b.Principal, acl.UserPrefix))
		}
	}
	return names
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
				problems = append(problems, fmt.Sprintf("the ACL %.300v is not copied: %.200v; replace or delete it at the source", b, err))
			default:
				return nil, nil, fmt.Errorf("the ACL %.300v cannot be copied: %w", b, err)
			}
		}
	}
	return bindings, problems, nil
}
