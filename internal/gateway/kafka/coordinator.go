package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/broker"
)

var (
	// Of the codes that would describe this better, none is final for all clients.
	errNoTransactions = errorf(codeTransactionalIDUnauthorized, "Whippet does not support transactions: remove transactional.id")
	errNoGroups       = errorf(codeUnsupportedVersion, "Whippet does not support Kafka consumer groups: assign partitions manually")
)

// findCoordinator has no coordinator to name. The API is offered because a client without it cannot be told why, and because librdkafka
// uses LZ4 only with brokers that offer it.
func (c *conn) findCoordinator(_ *broker.KafkaAccess, req *kmsg.FindCoordinatorRequest) kmsg.Response {
	const transactionCoordinator = 1
	err := errNoGroups
	if req.CoordinatorType == transactionCoordinator {
		err = errNoTransactions
	}
	resp := req.ResponseKind().(*kmsg.FindCoordinatorResponse)
	resp.NodeID, resp.Port = -1, -1
	resp.ErrorCode, resp.ErrorMessage = describeError(err)
	for _, key := range req.CoordinatorKeys {
		resp.Coordinators = append(resp.Coordinators, kmsg.FindCoordinatorResponseCoordinator{
			Key: key, NodeID: -1, Port: -1, ErrorCode: resp.ErrorCode, ErrorMessage: resp.ErrorMessage,
		})
	}
	return resp
}

// initProducerID gives a producer a new id, also when it asks for a new epoch. Kafka does the same without transactions.
func (c *conn) initProducerID(_ *broker.KafkaAccess, req *kmsg.InitProducerIDRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.InitProducerIDResponse)
	resp.ProducerID, resp.ProducerEpoch = -1, -1
	if req.TransactionalID != nil {
		resp.ErrorCode = codeOf(errNoTransactions)
	} else if id, err := c.g.producerIDs.next(c.ctx, c.g.cfg.Broker); err != nil {
		resp.ErrorCode = codeCoordinatorLoadInProgress
	} else {
		resp.ProducerID, resp.ProducerEpoch = id, 0
	}
	return resp
}
