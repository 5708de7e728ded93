package kafka

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/state/coordinator"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// endRaisesEpochSince is the first version of EndTxn that raises the producer's epoch (KIP-890).
const endRaisesEpochSince = 5

// callTransaction runs an operation on the coordinator of a transactional id, which must be on this node.
func callTransaction[T any](c *conn, access *broker.Access, id string, call broker.GroupCall[T]) (none T, err error) {
	ctx, cancel := context.WithTimeout(c.ctx, coordinatorWait)
	defer cancel()
	result, err := broker.CallCoordinator(ctx, access, id, call)
	if errors.Is(err, wire.ErrUnauthorized) {
		err = errForeignTransactionalID
	}
	return result, err
}

// onTransaction is onWriter for a request that is subject to connection fencing. If its producer has since used a newer connection, the
// request may belong to an earlier transaction: it is not executed, and the connection is closed.
func onTransaction[R kmsg.Request](handle func(*conn, *broker.Access, R) (kmsg.Response, error)) func(*conn, kmsg.Request) finisher {
	return func(c *conn, req kmsg.Request) finisher {
		return func() (kmsg.Response, error) {
			access, err := c.client.Access()
			if err != nil {
				return nil, err
			}
			resp, err := handle(c, access, req.(R))
			if errors.Is(err, coordinator.ErrStaleConnection) {
				return nil, refuse("%s request: %v", kmsg.NameForKey(req.Key()), err)
			}
			return resp, nil
		}
	}
}

// initProducerID gives a producer without a transactional id a new id, also when it asks for a new epoch, as Kafka does.
func (c *conn) initProducerID(access *broker.Access, req *kmsg.InitProducerIDRequest) kmsg.Response {
	producer, err := txn.Producer{}, error(nil)
	if req.TransactionalID == nil {
		producer.ID, err = c.initIdempotent(access)
	} else if err = authorizeTransaction(access, acl.Write, *req.TransactionalID); err == nil {
		producer, err = c.initTransactional(access, req)
	}
	if err != nil {
		producer = txn.NoProducer
	}
	resp := req.ResponseKind().(*kmsg.InitProducerIDResponse)
	resp.ErrorCode, resp.ProducerID, resp.ProducerEpoch = transactionCode(req, err), producer.ID, producer.Epoch
	return resp
}

func (c *conn) initIdempotent(access *broker.Access) (int64, error) {
	switch err := access.AuthorizeProducerID(); {
	case errors.Is(err, wire.ErrUnauthorized):
		return -1, errClusterDenied
	case err != nil:
		return -1, errorf(codeCoordinatorLoadInProgress, "permissions cannot be checked: %v", err)
	}
	return c.freshProducerID()
}

func (c *conn) freshProducerID() (int64, error) {
	id, err := c.g.cfg.Broker.NextProducerID(c.ctx)
	if err != nil {
		return -1, errorf(codeCoordinatorLoadInProgress, "reserve producer ids: %v", err)
	}
	return id, nil
}

func (c *conn) initTransactional(access *broker.Access, req *kmsg.InitProducerIDRequest) (_ txn.Producer, err error) {
	r := coordinator.InitRequest{
		ID: *req.TransactionalID, Timeout: time.Duration(req.TransactionTimeoutMillis) * time.Millisecond,
		Current: txn.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch},
	}
	switch limit := c.g.cfg.MaxTransactionTimeout; {
	case (r.Current.ID == -1) != (r.Current.Epoch == -1):
		err = errorf(codeInvalidRequest, "a producer id needs an epoch, and an epoch a producer id")
	case coordinator.CheckTransactionalID(r.ID) != nil:
		err = coordinator.ErrInvalidTransactionalID
	case r.Timeout <= 0 || r.Timeout > limit:
		err = errorf(codeInvalidTransactionTimeout, "transaction.timeout.ms must be 1 to %d", limit.Milliseconds())
	default:
		r.Fresh, err = c.freshProducerID()
	}
	if err != nil {
		return txn.NoProducer, err
	}
	return callTransaction(c, access, r.ID, func(l *coordinator.Leader, who coordinator.Caller, reply func(txn.Producer, error)) {
		l.InitProducer(who, r, reply)
	})
}

// addParticipants adds to a producer's transaction, and begins one if none is open.
func (c *conn) addParticipants(access *broker.Access, r txn.GrantRequest) error {
	r.Add = true
	_, err := callTransaction(c, access, r.ID, func(l *coordinator.Leader, who coordinator.Caller, reply func(txn.Number, error)) {
		if err := l.CheckConnection(who, r.ID, r.Producer, c.order, false); err != nil {
			reply(0, err)
			return
		}
		l.Grant(who, r, reply)
	})
	return err
}

// addPartitionsToTxn adds all partitions or none.
func (c *conn) addPartitionsToTxn(access *broker.Access, req *kmsg.AddPartitionsToTxnRequest) (kmsg.Response, error) {
	resp := req.ResponseKind().(*kmsg.AddPartitionsToTxnResponse)
	r := txn.GrantRequest{ID: req.TransactionalID, Producer: txn.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch}}
	var codes []*int16 // of the participants
	refusal := authorizeTransaction(access, acl.Write, r.ID)
	var err error
	for _, t := range req.Topics {
		results := make([]kmsg.AddPartitionsToTxnResponseTopicPartition, len(t.Partitions))
		for i, id := range t.Partitions {
			p, invalid := broker.KafkaPartition{}, refusal
			if invalid == nil {
				p, invalid = currentPartition(access, t.Topic, id)
			}
			results[i].Partition, results[i].ErrorCode = id, transactionCode(req, invalid)
			if invalid != nil {
				err = errNotAttempted
				continue
			}
			r.Participants = append(r.Participants, p.Participant())
			codes = append(codes, &results[i].ErrorCode)
		}
		resp.Topics = append(resp.Topics, kmsg.AddPartitionsToTxnResponseTopic{Topic: t.Topic, Partitions: results})
	}
	if err == nil && len(codes) > 0 {
		err = c.addParticipants(access, r)
	}
	result := transactionCode(req, err)
	for _, code := range codes {
		*code = result
	}
	return resp, err
}

// currentPartition finds a partition that the user may send to. The producer may have learned of it from a node with a newer catalog, so
// this node catches up before it reports it as unknown.
func currentPartition(access *broker.Access, topic string, id int32) (broker.KafkaPartition, error) {
	if p, err := access.Partition(topic, id, metadata.ActionSend); err == nil {
		return p, nil
	}
	if !access.SyncCatalog() {
		return broker.KafkaPartition{}, coordinator.ErrUnavailable
	}
	return access.Partition(topic, id, metadata.ActionSend)
}

// addOffsetsToTxn adds the group's coordinator. Only that one knows who owns the group, which TxnOffsetCommit checks.
func (c *conn) addOffsetsToTxn(access *broker.Access, req *kmsg.AddOffsetsToTxnRequest) (kmsg.Response, error) {
	err := authorizeTransactionalCommit(access, req.TransactionalID, req.Group)
	if err == nil {
		producer := txn.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch}
		err = c.addParticipants(access, txn.GrantRequest{ID: req.TransactionalID, Producer: producer, Participants: groupParticipant(req.Group)})
	}
	resp := req.ResponseKind().(*kmsg.AddOffsetsToTxnResponse)
	resp.ErrorCode = transactionCode(req, err)
	return resp, err
}

func groupParticipant(group string) []txn.Participant {
	return []txn.Participant{txn.GroupCoordinator(metadata.CoordinatorOf(group))}
}

// endTxn is answered once the decision is logged; the markers follow. A request that raises the epoch needs no connection fencing, because
// a delayed one has an old epoch.
func (c *conn) endTxn(access *broker.Access, req *kmsg.EndTxnRequest) (_ kmsg.Response, err error) {
	r := coordinator.EndRequest{
		ID: req.TransactionalID, Producer: txn.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch}, Commit: req.Commit,
		RaiseEpoch: req.Version >= endRaisesEpochSince,
	}
	if r.NeedsFresh() {
		r.Fresh, err = c.freshProducerID()
	}
	var next txn.Producer
	if err == nil {
		next, err = callTransaction(c, access, r.ID, func(l *coordinator.Leader, who coordinator.Caller, reply func(txn.Producer, error)) {
			if !r.RaiseEpoch {
				if err := l.CheckConnection(who, r.ID, r.Producer, c.order, true); err != nil {
					reply(txn.NoProducer, err)
					return
				}
			}
			l.EndTransaction(who, r, reply)
		})
	}
	if err != nil {
		next = txn.NoProducer
	}
	resp := req.ResponseKind().(*kmsg.EndTxnResponse)
	resp.ErrorCode, resp.ProducerID, resp.ProducerEpoch = transactionCode(req, err), next.ID, next.Epoch
	return resp, err
}
