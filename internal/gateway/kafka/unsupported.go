package kafka

import (
	"path/filepath"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// These requests are answered as by a Kafka broker that lacks the feature. Such a broker still offers their APIs, and tools take one
// that does not for a release from before them.

var errClientMetrics = errorf(codeInvalidRequest, "client metrics (KIP-714) are not supported: collect them from the clients")

func (*conn) refuseDelegationToken(_ *broker.Access, req kmsg.Request) kmsg.Response {
	resp := req.ResponseKind()
	switch resp := resp.(type) {
	case *kmsg.CreateDelegationTokenResponse:
		resp.ErrorCode = codeDelegationTokenAuthDisabled
	case *kmsg.RenewDelegationTokenResponse:
		resp.ErrorCode = codeDelegationTokenAuthDisabled
	case *kmsg.ExpireDelegationTokenResponse:
		resp.ErrorCode = codeDelegationTokenAuthDisabled
	case *kmsg.DescribeDelegationTokenResponse:
		resp.ErrorCode = codeDelegationTokenAuthDisabled
	}
	return resp
}

// alterLogDirs changes nothing, because a node has one data directory. The plan of a reassignment may name that one.
func (c *conn) alterLogDirs(access *broker.Access, req *kmsg.AlterReplicaLogDirsRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.AlterReplicaLogDirsResponse)
	denial := codeOf(authorizeCluster(access, metadata.ActionManageServers))
	own, _, _ := c.g.cfg.Broker.LogDir()
	for _, dir := range req.Dirs {
		code := denial
		if code == 0 && filepath.Clean(dir.Dir) != filepath.Clean(own) {
			code = codeLogDirNotFound
		}
		for _, asked := range dir.Topics {
			t, topic := access.Catalog.KafkaTopic(asked.Topic), kmsg.AlterReplicaLogDirsResponseTopic{Topic: asked.Topic}
			for _, id := range asked.Partitions {
				out := kmsg.AlterReplicaLogDirsResponseTopicPartition{Partition: id, ErrorCode: code}
				if code == 0 && (t == nil || id < 0 || int(id) >= len(t.Partitions) || !t.Partitions[id].Holds(c.g.cfg.Replica)) {
					out.ErrorCode = codeReplicaNotAvailable
				}
				topic.Partitions = append(topic.Partitions, out)
			}
			resp.Topics = append(resp.Topics, topic)
		}
	}
	return resp
}
