package kafka

import (
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/state/coordinator"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// groupNotFoundSince is the first version of DescribeGroups that reports an unknown group by an error, and not only by its state.
const groupNotFoundSince = 6

// distinct drops repeated names, which must not multiply a response.
func distinct(names []string) []string {
	seen := map[string]bool{}
	return slices.DeleteFunc(names, func(name string) bool {
		repeated := seen[name]
		seen[name] = true
		return repeated
	})
}

// emptyIDAsUnknown serves the APIs in which Kafka accepts an empty group id, the default of its Java consumer before 2.2. No group has it.
func emptyIDAsUnknown(id string, err error) error {
	if id == "" && errors.Is(err, coordinator.ErrInvalidGroupID) {
		return coordinator.ErrGroupNotFound
	}
	return err
}

// nameUnknownGroup adds the id to the error for an unknown group. Tools print the message alone, also when they describe several groups.
func nameUnknownGroup(id string, err error) error {
	if isUnusedGroup(err) && !errors.Is(err, coordinator.ErrShareGroup) {
		return errorf(codeGroupIDNotFound, "Group %s not found.", id)
	}
	return err
}

func (c *conn) describeGroups(access *broker.Access, req *kmsg.DescribeGroupsRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.DescribeGroupsResponse)
	for _, id := range distinct(req.Groups) {
		group := kmsg.NewDescribeGroupsResponseGroup()
		group.Group = id
		d, err := askGroup(c, access, id, (*coordinator.Leader).Describe)
		if err = nameUnknownGroup(id, emptyIDAsUnknown(id, err)); d.Consumer != nil {
			err = errConsumerGroup
		}
		switch {
		case codeOf(err) == codeGroupIDNotFound:
			if group.State = "Dead"; req.Version >= groupNotFoundSince {
				group.ErrorCode, group.ErrorMessage = describeError(err)
			}
		case err != nil:
			group.ErrorCode = codeOf(err)
		default:
			describeGroup(&group, d)
		}
		if req.IncludeAuthorizedOperations && group.ErrorCode == 0 {
			operations, err := c.groupOperations(access, id)
			group.AuthorizedOperations, group.ErrorCode = operations, codeOf(err)
		}
		resp.Groups = append(resp.Groups, group)
	}
	return resp
}

// describeGroup shows the protocol and the subscriptions only of a stable group, as Kafka does.
func describeGroup(group *kmsg.DescribeGroupsResponseGroup, d coordinator.Description) {
	group.State, group.ProtocolType = d.Phase.String(), d.ProtocolType
	for _, m := range d.Members {
		member := kmsg.DescribeGroupsResponseGroupMember{
			MemberID: m.ID, InstanceID: nullIfEmpty(m.Instance), ClientID: m.ClientID, ClientHost: m.Host, MemberAssignment: m.Assignment,
		}
		if d.Phase == coordinator.Stable {
			group.Protocol = d.Protocol
			member.ProtocolMetadata, _ = m.Subscription(d.Protocol)
		}
		group.Members = append(group.Members, member)
	}
}

func (c *conn) listGroups(access *broker.Access, req *kmsg.ListGroupsRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.ListGroupsResponse)
	groups, err := access.Groups(c.ctx)
	if err != nil {
		resp.ErrorCode = codeCoordinatorLoadInProgress
	}
	hasType, hasState := nameFilter(req.TypesFilter), nameFilter(req.StatesFilter)
	for _, g := range groups {
		if state := g.Phase.String(); hasType(g.Type()) && hasState(state) {
			resp.Groups = append(resp.Groups, kmsg.ListGroupsResponseGroup{
				Group: g.ID, ProtocolType: g.ProtocolType, GroupState: state, GroupType: g.Type(),
			})
		}
	}
	return resp
}

// nameFilter matches any of the names, ignoring case, or everything if there are none.
func nameFilter(names []string) func(string) bool {
	set := map[string]bool{}
	for _, name := range names {
		set[strings.ToLower(name)] = true
	}
	return func(name string) bool { return len(set) == 0 || set[strings.ToLower(name)] }
}

func (c *conn) deleteGroups(access *broker.Access, req *kmsg.DeleteGroupsRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.DeleteGroupsResponse)
	for _, id := range distinct(req.Groups) {
		resp.Groups = append(resp.Groups, kmsg.DeleteGroupsResponseGroup{Group: id, ErrorCode: codeOf(c.deleteGroup(access, id))})
	}
	return resp
}

// deleteGroup deletes a share group's queue last, because the permission to delete the group depends on it.
func (c *conn) deleteGroup(access *broker.Access, id string) error {
	var share bool
	access.SyncCatalog() // if this fails, so does only the deletion of a queue
	err := c.callGroup(access, id, func(l *coordinator.Leader, who coordinator.Caller, reply func(error)) {
		share = l.IsShare(who, id)
		l.Delete(who, id, reply)
	})
	if share && (err == nil || errors.Is(err, coordinator.ErrGroupNotFound)) {
		if err = c.g.cfg.Admin.Queues.DeleteQueue(c.ctx, access, id, nil); !errors.Is(err, wire.ErrQueueNotFound) {
			return retriableAtCoordinator(asGroupDenial(err))
		}
		err = nil // its members never fetched
	}
	if err == nil {
		access.Audit(nil, 0, "DeleteGroup", metadata.GroupResource(id))
	}
	return emptyIDAsUnknown(id, err)
}
