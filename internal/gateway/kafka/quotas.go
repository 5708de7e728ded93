package kafka

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/auth/quota"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// quotaEntrySize estimates the memory of an entry in a DescribeClientQuotas response, decoded and encoded.
const quotaEntrySize = 512

func quotasSize(access *broker.Access, _ *kmsg.DescribeClientQuotasRequest) int64 {
	return int64(access.Catalog.Quotas().Len()) * quotaEntrySize
}

// quotaAdminError translates an error of admin's operations on quotas.
func quotaAdminError(err error) error {
	switch {
	case errors.Is(err, wire.ErrUnauthorized):
		return errorf(codeClusterAuthorizationFailed, "the user is not authorized to access the cluster's quotas")
	case errors.Is(err, wire.ErrTransientNotAccepted):
		return errorf(codeRequestTimedOut, "the cluster may have lost its quorum")
	case errors.Is(err, command.ErrInvalidQuota):
		return errorf(codeInvalidRequest, "%v", err)
	case errors.Is(err, command.ErrTooManyQuotas):
		return errorf(codePolicyViolation, "%v", err)
	}
	return err
}

func quotaFilter(req *kmsg.DescribeClientQuotasRequest) (quota.Filter, error) {
	filter := quota.Filter{Strict: req.Strict}
	for _, component := range req.Components {
		var part quota.Part
		switch named := component.Match != nil; {
		case component.MatchType == kmsg.QuotasMatchTypeExact && named:
			part = quota.Name(*component.Match)
		case component.MatchType == kmsg.QuotasMatchTypeDefault && !named:
			part.Kind = quota.Default
		case component.MatchType == kmsg.QuotasMatchTypeAny && !named:
			part.Kind = quota.Any
		default:
			return filter, errorf(codeInvalidRequest, "a filter matches either a name, the default or any %s", component.EntityType)
		}
		if err := filter.Set(component.EntityType, part); err != nil {
			if !slices.Contains([]string{"", quota.TypeUser, quota.TypeClientID, quota.TypeIP}, component.EntityType) {
				return filter, errorf(codeUnsupportedVersion, "%v", err) // as Kafka answers
			}
			return filter, errorf(codeInvalidRequest, "%v", err)
		}
	}
	return filter, nil
}

// describeQuotas omits connections_max, which Kafka's tools would refuse to set again.
func (c *conn) describeQuotas(access *broker.Access, req *kmsg.DescribeClientQuotasRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.DescribeClientQuotasResponse)
	filter, invalid := quotaFilter(req)
	entries, err := c.g.cfg.Admin.Access.ListQuotas(access, filter)
	if err == nil {
		err = invalid
	}
	if resp.ErrorCode, resp.ErrorMessage = describeError(quotaAdminError(err)); err != nil {
		return resp
	}
	resp.Entries = []kmsg.DescribeClientQuotasResponseEntry{} // null is for errors
	for _, e := range entries {
		var out kmsg.DescribeClientQuotasResponseEntry
		for entityType, part := range e.Entity.Parts {
			entity := kmsg.DescribeClientQuotasResponseEntryEntity{Type: entityType}
			if part.Kind == quota.Named {
				entity.Name = &part.Name
			}
			out.Entity = append(out.Entity, entity)
		}
		for key, value := range e.Values.All {
			if key != quota.ConnectionsMax {
				out.Values = append(out.Values, kmsg.DescribeClientQuotasResponseEntryValue{Key: key.String(), Value: value})
			}
		}
		if len(out.Values) > 0 {
			resp.Entries = append(resp.Entries, out)
		}
	}
	return resp
}

// quotaChanges validates the changes of one entity.
func quotaChanges(entry *kmsg.AlterClientQuotasRequestEntry) (entity quota.Entity, changes []quota.Change, err error) {
	for _, e := range entry.Entity {
		part := quota.Part{Kind: quota.Default}
		if e.Name != nil {
			part = quota.Name(*e.Name)
		}
		if err := entity.Set(e.Type, part); err != nil {
			return quota.Entity{}, nil, err
		}
	}
	if err := entity.Validate(); err != nil {
		return quota.Entity{}, nil, err
	}
	for _, op := range entry.Ops {
		key, err := quota.ParseKey(op.Key)
		change := quota.Change{Entity: entity, Key: key, Value: op.Value, Remove: op.Remove}
		switch {
		case err != nil:
		case key == quota.ConnectionsMax:
			err = errors.New("connections_max is not a quota of Kafka: set it with `whippet quota set`")
		case slices.ContainsFunc(changes, func(other quota.Change) bool { return other.Key == key }):
			err = errors.New("the request changes " + op.Key + " more than once")
		default:
			err = change.Validate()
		}
		if err != nil {
			return entity, nil, err
		}
		changes = append(changes, change)
	}
	return entity, changes, nil
}

// alterQuotas applies the changes of all valid entities together.
func (c *conn) alterQuotas(access *broker.Access, req *kmsg.AlterClientQuotasRequest) kmsg.Response {
	type alteration struct {
		entity  quota.Entity
		changes []quota.Change
		err     error
	}
	alterations, named := make([]alteration, len(req.Entries)), map[quota.Entity]int{}
	for i := range alterations {
		a := &alterations[i]
		a.entity, a.changes, a.err = quotaChanges(&req.Entries[i])
		named[a.entity]++
	}
	var valid []quota.Change
	for i := range alterations {
		if a := &alterations[i]; a.err == nil && named[a.entity] > 1 {
			a.err = errors.New("the request names the entity more than once")
		} else {
			valid = append(valid, a.changes...)
		}
	}
	outcome := c.g.cfg.Admin.Access.AlterQuotas(c.ctx, access, valid, req.ValidateOnly)
	resp := req.ResponseKind().(*kmsg.AlterClientQuotasResponse)
	for i, a := range alterations {
		var out kmsg.AlterClientQuotasResponseEntry
		for _, e := range req.Entries[i].Entity {
			out.Entity = append(out.Entity, kmsg.AlterClientQuotasResponseEntryEntity{Type: e.Type, Name: e.Name})
		}
		err := quotaAdminError(outcome)
		if a.err != nil && !errors.Is(outcome, wire.ErrUnauthorized) {
			err = errorf(codeInvalidRequest, "%v", a.err)
		}
		out.ErrorCode, out.ErrorMessage = describeError(err)
		resp.Entries = append(resp.Entries, out)
	}
	return resp
}
