package kafka

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/state/coordinator"
	"github.com/whippetmq/whippet/wire"
)

const (
	// offsetsAddSince is the first version of TxnOffsetCommit that adds the group to the transaction.
	offsetsAddSince = 5
	// maxGrantAttempts is how often a request asks for a grant that markers keep invalidating. Then the client retries.
	maxGrantAttempts = 4
)

// txnOffsetCommit rejects invalid partitions one by one. The others become pending together, and share the result.
func (c *conn) txnOffsetCommit(access *broker.Access, req *kmsg.TxnOffsetCommitRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.TxnOffsetCommitResponse)
	commit := coordinator.PendingCommit{
		Membership: membership(req.Group, req.MemberID, req.InstanceID, req.Generation),
		Producer:   txn.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch},
	}
	refusal := authorizeTransactionalCommit(access, req.TransactionalID, req.Group)
	var codes []*int16 // of the offsets
	for _, t := range req.Topics {
		results := make([]kmsg.TxnOffsetCommitResponseTopicPartition, len(t.Partitions))
		for i, p := range t.Partitions {
			o, err := coordinator.Offset{}, refusal
			if err == nil {
				o, err = newOffset(access, t.Topic, p.Partition, p.Offset, p.LeaderEpoch, p.Metadata)
			}
			results[i].Partition, results[i].ErrorCode = p.Partition, transactionCode(req, err)
			if err == nil {
				commit.Offsets, codes = append(commit.Offsets, o), append(codes, &results[i].ErrorCode)
			}
		}
		resp.Topics = append(resp.Topics, kmsg.TxnOffsetCommitResponseTopic{Topic: t.Topic, Partitions: results})
	}
	if len(codes) > 0 {
		result := transactionCode(req, c.commitPending(access, req, commit))
		for _, code := range codes {
			*code = result
		}
	}
	return resp
}

// commitPending has the group's coordinator store offsets under a grant of the transaction's coordinator.
func (c *conn) commitPending(access *broker.Access, req *kmsg.TxnOffsetCommitRequest, commit coordinator.PendingCommit) error {
	ctx, cancel := context.WithTimeout(c.ctx, coordinatorWait)
	defer cancel()
	grant := txn.GrantRequest{
		ID: req.TransactionalID, Producer: commit.Producer, Participants: groupParticipant(req.Group), Add: req.Version >= offsetsAddSince,
	}
	for range maxGrantAttempts {
		// The ticket precedes the grant, so it reveals a marker that arrives before the offsets do.
		ticket, err := askGroup(c, access, req.Group, func(l *coordinator.Leader, _ coordinator.Caller, _ string) (coordinator.Ticket, error) {
			return l.BeginGrant(), nil
		})
		if err != nil {
			return err
		}
		if commit.Number, err = access.Grant(ctx, grant); errors.Is(err, wire.ErrUnauthorized) {
			return errForeignTransactionalID
		} else if err != nil {
			return err
		}
		err = c.callGroup(access, req.Group, func(l *coordinator.Leader, who coordinator.Caller, reply func(error)) {
			l.CommitPending(who, ticket, commit, reply)
		})
		if !errors.Is(err, command.ErrStaleGrant) {
			return err
		}
	}
	return command.ErrStaleGrant
}
