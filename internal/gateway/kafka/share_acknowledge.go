package kafka

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/node/queue"
	"github.com/whippetmq/whippet/wire"
)

const (
	// shareWait limits each step of a share request that waits for a quorum.
	shareWait = 5 * time.Second
	// maxAckRuns limits the runs of equal acknowledgements for one partition. A queue has fewer locks.
	maxAckRuns = 1 << 16
)

// ackKinds translates Kafka's acknowledge types. The first marks a gap, an offset without a record.
var ackKinds = [...]wire.AckKind{wire.AckAccept, wire.AckAccept, wire.AckRelease, wire.AckReject, wire.AckRenew}

type ackBatch = kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch

// pendingCommit is the acknowledgements of one partition on their way into its log.
type pendingCommit struct {
	queue.Commit
	result *sharePartitionResult
}

func (c *conn) shareAcknowledge(access *broker.Access, req *kmsg.ShareAcknowledgeRequest) kmsg.Response {
	served := c.serveShare(access, asShareFetch(req), nil)
	resp := req.ResponseKind().(*kmsg.ShareAcknowledgeResponse)
	resp.ErrorCode, resp.ErrorMessage = served.ErrorCode, served.ErrorMessage
	resp.AcquisitionLockTimeoutMillis = served.AcquisitionLockTimeoutMillis
	for _, t := range served.Topics {
		topic := kmsg.ShareAcknowledgeResponseTopic{TopicID: t.TopicID}
		for _, p := range t.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.ShareAcknowledgeResponseTopicPartition{
				Partition: p.Partition, ErrorCode: p.AcknowledgeErrorCode, ErrorMessage: p.AcknowledgeErrorMessage,
				CurrentLeader: kmsg.ShareAcknowledgeResponseTopicPartitionCurrentLeader(p.CurrentLeader),
			})
		}
		resp.Topics = append(resp.Topics, topic)
	}
	for _, e := range served.NodeEndpoints {
		resp.NodeEndpoints = append(resp.NodeEndpoints, kmsg.ShareAcknowledgeResponseNodeEndpoint(e))
	}
	return resp
}

func asShareFetch(req *kmsg.ShareAcknowledgeRequest) *kmsg.ShareFetchRequest {
	fetch := &kmsg.ShareFetchRequest{
		GroupID: req.GroupID, MemberID: req.MemberID, ShareSessionEpoch: req.ShareSessionEpoch, IsRenewAck: req.IsRenewAck,
	}
	for _, t := range req.Topics {
		partitions := make([]kmsg.ShareFetchRequestTopicPartition, len(t.Partitions))
		for i, p := range t.Partitions {
			partitions[i].Partition = p.Partition
			for _, b := range p.AcknowledgementBatches {
				partitions[i].AcknowledgementBatches = append(partitions[i].AcknowledgementBatches, ackBatch(b))
			}
		}
		fetch.Topics = append(fetch.Topics, kmsg.ShareFetchRequestTopic{TopicID: t.TopicID, Partitions: partitions})
	}
	return fetch
}

// submitAcknowledgements gives each partition of the request an entry in the response, and starts its acknowledgements.
func (r *shareRequest) submitAcknowledgements() {
	ctx, cancel := context.WithTimeout(r.c.ctx, shareWait)
	defer cancel()
	for _, t := range r.req.Topics {
		for _, asked := range t.Partitions {
			p := sharePartition{t.TopicID, asked.Partition}
			if result := r.result(p); len(asked.AcknowledgementBatches) > 0 {
				failAcknowledgements(result, r.acknowledge(ctx, p, asked.AcknowledgementBatches))
			}
		}
	}
}

func (r *shareRequest) acknowledge(ctx context.Context, p sharePartition, batches []ackBatch) error {
	acks, err := decodeAcknowledgements(batches, r.req.IsRenewAck)
	if err != nil {
		return err
	}
	r.session.recordAcknowledged(acks) // the client does not owe those that fail either
	part, err := r.partition(p)
	if err != nil {
		return err
	}
	subscription, err := r.access.AuthorizedSubscription(acl.Read, r.session.group, part.Topic)
	if err != nil {
		return err
	}
	q, err := part.Queue(ctx, subscription.Subscription)
	if err != nil {
		return err
	}
	commit, err := q.AcknowledgeHeld(r.session.token, acks)
	if err == nil {
		r.commits = append(r.commits, pendingCommit{commit, r.result(p)})
	}
	return err
}

func (r *shareRequest) awaitCommits() {
	if len(r.commits) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(r.c.ctx, shareWait)
	defer cancel()
	for _, commit := range r.commits {
		failAcknowledgements(commit.result, commit.Wait(ctx))
	}
}

// failAcknowledgements records an error, unless it is nil.
func failAcknowledgements(result *sharePartitionResult, err error) {
	if errors.Is(err, wire.ErrQueueNotFound) {
		err = errorf(codeInvalidRecordState, "the group has no locks in the topic; its offsets may have been deleted")
	}
	if err != nil {
		result.AcknowledgeErrorCode, result.AcknowledgeErrorMessage = describeError(err)
	}
}

// decodeAcknowledgements checks the batches of one partition, and returns them as runs of one kind.
func decodeAcknowledgements(batches []ackBatch, mayRenew bool) (acks []wire.Acknowledgement, _ error) {
	previous := int64(-1)
	for _, b := range batches {
		if b.FirstOffset <= previous || b.LastOffset < b.FirstOffset || b.LastOffset-b.FirstOffset >= math.MaxInt32 {
			return nil, errorf(codeInvalidRequest, "offsets %d to %d are invalid, or not above those of the previous batch",
				b.FirstOffset, b.LastOffset)
		}
		count, types := int(b.LastOffset-b.FirstOffset)+1, b.AcknowledgeTypes
		if previous = b.LastOffset; len(types) != 1 && len(types) != count {
			return nil, errorf(codeInvalidRequest, "a batch of %d offsets has %d acknowledge types", count, len(types))
		}
		for i, t := range types {
			switch {
			case t < 0 || int(t) >= len(ackKinds):
				return nil, errorf(codeInvalidRequest, "acknowledge type %d is not supported", t)
			case ackKinds[t] == wire.AckRenew && !mayRenew:
				return nil, errorf(codeInvalidRequest, "a request that renews locks must set IsRenewAck")
			case i > 0 && ackKinds[t] == ackKinds[types[i-1]]:
				acks[len(acks)-1].Count++
			case len(acks) == maxAckRuns:
				return nil, errorf(codeInvalidRequest, "the partition has more than %d acknowledgements", maxAckRuns)
			default:
				first := wire.Receipt{Offset: uint64(b.FirstOffset) + uint64(i)}
				acks = append(acks, wire.Acknowledgement{Receipt: first, Count: uint32(count / len(types)), Kind: ackKinds[t]})
			}
		}
	}
	return acks, nil
}
