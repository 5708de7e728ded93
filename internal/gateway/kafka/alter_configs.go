package kafka

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/node/admin/topicadmin"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/topicconfig"
)

// configChange is one operation on a config.
type configChange = kmsg.IncrementalAlterConfigsRequestResourceConfig

// alterConfigs replaces all configs of each resource, so the request must repeat those that are to stay.
func (c *conn) alterConfigs(access *broker.Access, req *kmsg.AlterConfigsRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.AlterConfigsResponse)
	resource := func(i int) configResource {
		return configResource{req.Resources[i].ResourceType, req.Resources[i].ResourceName}
	}
	repeated := repeatedKeys(len(req.Resources), resource)
	c.changeTopics(len(req.Resources), 0, func(ctx context.Context, i int) error {
		if repeated[resource(i)] {
			return errRepeated
		}
		var changes []configChange
		for _, config := range req.Resources[i].Configs {
			changes = append(changes, configChange{Name: config.Name, Op: kmsg.IncrementalAlterConfigOpSet, Value: config.Value})
		}
		return c.configure(ctx, access, resource(i), changes, topicadmin.ConfigAlteration{Replace: true, ValidateOnly: req.ValidateOnly})
	}, func(i int, code int16, message *string) {
		resp.Resources = append(resp.Resources, kmsg.AlterConfigsResponseResource{
			ErrorCode: code, ErrorMessage: message, ResourceType: req.Resources[i].ResourceType, ResourceName: req.Resources[i].ResourceName,
		})
	})
	return resp
}

func (c *conn) incrementalAlterConfigs(access *broker.Access, req *kmsg.IncrementalAlterConfigsRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.IncrementalAlterConfigsResponse)
	resource := func(i int) configResource {
		return configResource{req.Resources[i].ResourceType, req.Resources[i].ResourceName}
	}
	repeated := repeatedKeys(len(req.Resources), resource)
	c.changeTopics(len(req.Resources), 0, func(ctx context.Context, i int) error {
		if repeated[resource(i)] {
			return errRepeated
		}
		return c.configure(ctx, access, resource(i), req.Resources[i].Configs, topicadmin.ConfigAlteration{ValidateOnly: req.ValidateOnly})
	}, func(i int, code int16, message *string) {
		resp.Resources = append(resp.Resources, kmsg.IncrementalAlterConfigsResponseResource{
			ErrorCode: code, ErrorMessage: message, ResourceType: req.Resources[i].ResourceType, ResourceName: req.Resources[i].ResourceName,
		})
	})
	return resp
}

// configure completes alter with the changes, and applies it.
func (c *conn) configure(
	ctx context.Context, access *broker.Access, r configResource, changes []configChange, alter topicadmin.ConfigAlteration,
) error {
	if r.belongsToCluster() {
		if err := authorizeCluster(access, metadata.ActionOf(acl.Cluster, acl.AlterConfigs)); err != nil {
			return err
		}
	}
	switch {
	case r.kind == kmsg.ConfigResourceTypeBroker:
		return configureBroker(changes)
	case r.kind == kmsg.ConfigResourceTypeClientMetrics:
		return errClientMetrics
	case r.kind == kmsg.ConfigResourceTypeGroupConfig:
		return c.configureGroup(ctx, access, r.name, changes, alter)
	case r.kind != kmsg.ConfigResourceTypeTopic:
		return errStaticConfig
	}
	for _, change := range changes {
		next := topicconfig.Change{Name: change.Name, Op: topicconfig.Op(change.Op)}
		if change.Value != nil {
			next.Value = *change.Value
		} else if change.Op != kmsg.IncrementalAlterConfigOpDelete {
			return errorf(codeInvalidRequest, "topic config %.100q has no value", change.Name)
		}
		alter.Changes = append(alter.Changes, next)
	}
	return asPolicyViolation(c.g.cfg.Admin.Topics.AlterTopicConfigs(ctx, access, r.name, alter))
}

var errStaticConfig = errorf(codeInvalidRequest, "only topic and group configs can be altered; a node's settings are in its "+
	"configuration file")

// throttleRates are the broker configs that tools set before they move replicas. cluster.move_rate limits the moves instead.
var throttleRates = []string{
	"leader.replication.throttled.rate", "follower.replication.throttled.rate", "replica.alter.log.dirs.io.max.bytes.per.second",
}

// configureBroker stores nothing. It accepts deletions and throttles, because tools abandon a reassignment if those are refused.
func configureBroker(changes []configChange) error {
	for _, change := range changes {
		switch rate, err := strconv.ParseInt(strings.TrimSpace(stringOf(change.Value)), 10, 64); {
		case change.Op == kmsg.IncrementalAlterConfigOpDelete:
		case !slices.Contains(throttleRates, change.Name):
			return errStaticConfig
		case change.Op != kmsg.IncrementalAlterConfigOpSet || err != nil || rate < 0:
			return errorf(codeInvalidRequest, "%s can only be deleted, or set to a number of bytes per second", change.Name)
		}
	}
	return nil
}
