package kafka

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// maxConcurrentPartitions is on how many partitions one administrative request works at a time.
const maxConcurrentPartitions = 32

// deleteRecords checks all permissions first, because a check may modify access. The deletions then run
// concurrently, and each writes only its own element of the response.
func (c *conn) deleteRecords(access *broker.Access, req *kmsg.DeleteRecordsRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.DeleteRecordsResponse)
	ctx, cancel := c.changeContext(req.TimeoutMillis)
	defer cancel()
	var deletions []func() error
	named := partitionSet{}
	for _, t := range req.Topics {
		results := make([]kmsg.DeleteRecordsResponseTopicPartition, len(t.Partitions))
		for i, asked := range t.Partitions {
			p, err := access.Partition(t.Topic, asked.Partition, metadata.ActionDeleteTopic)
			if err == nil {
				err = named.add(t.Topic, asked.Partition)
			}
			if err == nil {
				err = asPolicyViolation(p.Topic.Check(metadata.DeleteRecords))
			}
			out := &results[i]
			if out.Partition, out.LowWatermark, out.ErrorCode = asked.Partition, -1, codeOf(err); err != nil {
				continue
			}
			deletions = append(deletions, func() error {
				if command.Abandoned(ctx) {
					out.ErrorCode = codeRequestTimedOut
					return nil
				}
				switch start, err := c.g.cfg.Admin.Topics.DeleteLedRecords(ctx, access, p.Topic, uint32(asked.Partition), asked.Offset); {
				case errors.Is(err, wire.ErrInvalidOffset):
					out.ErrorCode = codeOffsetOutOfRange
				case err != nil:
					out.ErrorCode = codeOf(err)
				default:
					out.LowWatermark = int64(start)
				}
				return nil
			})
		}
		resp.Topics = append(resp.Topics, kmsg.DeleteRecordsResponseTopic{Topic: t.Topic, Partitions: results})
	}
	var running errgroup.Group
	running.SetLimit(maxConcurrentPartitions)
	for _, deletion := range deletions {
		running.Go(deletion)
	}
	_ = running.Wait() // the errors are in the response
	return resp
}
