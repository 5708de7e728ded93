package kafka_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/wire"
)

func TestConsumerOffsetsNeedThePermissionToPoll(t *testing.T) {
	n := start(t)
	root, c := n.dial(), n.tenant("tenant", wire.GlobalPermissions{})
	root.mustCreate("t", 1)
	req := listOffsetsRequest("t", store.LatestOffset)
	check := func(allowed acl.Operation, want error, tags int) {
		t.Helper()
		root.setACLs(rule(acl.Allow, "tenant", allowed, acl.Topic, "t"))
		got := call[*kmsg.ListOffsetsResponse](c, req).Topics[0].Partitions[0]
		if wantCode(t, "ListOffsets", got.ErrorCode, want); got.UnknownTags.Len() != tags {
			t.Errorf("%d tagged fields, want %d", got.UnknownTags.Len(), tags)
		}
	}
	check(acl.Describe, nil, 0)
	req.Topics[0].Partitions[0].UnknownTags.Set(store.ConsumerOffsetsTag, nil)
	check(acl.Describe, kerr.TopicAuthorizationFailed, 0)
	check(acl.Read, nil, 1)
}
