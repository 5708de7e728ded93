package kafka

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/broker"
	"github.com/whippetmq/whippet/internal/metadata"
	"github.com/whippetmq/whippet/wire"
)

// errNoACLs is what a Kafka broker without an authorizer answers. Tools such as MirrorMaker then skip ACLs.
var errNoACLs = errorf(codeSecurityDisabled, "ACLs are not supported: use the permissions of Whippet's users")

// authorizeCluster checks a global permission.
func authorizeCluster(access *broker.KafkaAccess, rule metadata.Rule) error {
	switch err := access.Authorize(rule); {
	case errors.Is(err, wire.ErrUnauthorized):
		return errorf(codeClusterAuthorizationFailed, "the user lacks the global permission for this request")
	case err != nil:
		return errorf(codeRequestTimedOut, "permissions cannot be checked; the cluster may have lost its quorum")
	}
	return nil
}

func (*conn) describeACLs(_ *broker.KafkaAccess, req *kmsg.DescribeACLsRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.DescribeACLsResponse)
	resp.ErrorCode, resp.ErrorMessage = describeError(errNoACLs)
	return resp
}

func (*conn) createACLs(_ *broker.KafkaAccess, req *kmsg.CreateACLsRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.CreateACLsResponse)
	code, message := describeError(errNoACLs)
	for range req.Creations {
		resp.Results = append(resp.Results, kmsg.CreateACLsResponseResult{ErrorCode: code, ErrorMessage: message})
	}
	return resp
}

func (*conn) deleteACLs(_ *broker.KafkaAccess, req *kmsg.DeleteACLsRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.DeleteACLsResponse)
	code, message := describeError(errNoACLs)
	for range req.Filters {
		resp.Results = append(resp.Results, kmsg.DeleteACLsResponseResult{ErrorCode: code, ErrorMessage: message})
	}
	return resp
}
