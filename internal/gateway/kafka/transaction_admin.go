package kafka

import (
	"errors"
	"regexp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/state/coordinator"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// maxIDPattern limits the regular expression of ListTransactions, which is matched against every id.
const maxIDPattern = 2 << 10

// transactionStates are the states that Kafka has. The last two never occur here.
var transactionStates = []string{
	"Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort", "Dead", "PrepareEpochFence",
}

func (c *conn) describeTransactions(access *broker.Access, req *kmsg.DescribeTransactionsRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.DescribeTransactionsResponse)
	newer := func(p txn.Participant) bool { return p.Created > access.Catalog.Index() }
	for _, id := range distinct(req.TransactionalIDs) {
		state := kmsg.DescribeTransactionsResponseTransactionState{TransactionalID: id}
		t, err := callTransaction(c, access, id, func(l *coordinator.Leader, who coordinator.Caller, reply func(coordinator.Transaction, error)) {
			reply(l.DescribeTransaction(who, id))
		})
		switch {
		case errors.Is(err, command.ErrProducerMismatch):
			state.ErrorCode = codeTransactionalIDNotFound
		case err != nil:
			state.ErrorCode = transactionCode(req, err)
		case slices.ContainsFunc(t.Participants, newer) && !access.SyncCatalog():
			state.ErrorCode = codeCoordinatorNotAvailable // this node cannot name all partitions
		default:
			state.State, state.TimeoutMillis, state.StartTimestamp = t.Phase.String(), int32(t.Timeout.Milliseconds()), startMillis(&t)
			state.ProducerID, state.ProducerEpoch, state.Topics = t.Producer.ID, t.Producer.Epoch, participantTopics(access, t.Participants)
		}
		resp.TransactionStates = append(resp.TransactionStates, state)
	}
	return resp
}

// startMillis returns when the current producer's open or last transaction began, or -1.
func startMillis(t *coordinator.Transaction) int64 {
	if t.Start == 0 || t.Phase == coordinator.TransactionEmpty {
		return -1
	}
	return t.Start.Milliseconds()
}

type transactionTopic = kmsg.DescribeTransactionsResponseTransactionStateTopic

// participantTopics names the partitions among sorted participants. It omits deleted ones, and topics that the user may not see.
func participantTopics(access *broker.Access, all []txn.Participant) (topics []transactionTopic) {
	for _, p := range all {
		_, t := access.Catalog.Topic(wire.ID(p.Stream), wire.ID(p.Topic))
		if t == nil || int(p.Partition) >= len(t.Partitions) || t.Partitions[p.Partition].Created != p.Created {
			continue
		}
		if !access.Sees(t, metadata.ActionRoute) {
			continue
		}
		if len(topics) == 0 || topics[len(topics)-1].Topic != t.Kafka.Name {
			topics = append(topics, transactionTopic{Topic: t.Kafka.Name})
		}
		last := &topics[len(topics)-1]
		last.Partitions = append(last.Partitions, int32(p.Partition))
	}
	return topics
}

// listTransactions lists the ids that this node coordinates, and that pass all filters.
func (c *conn) listTransactions(access *broker.Access, req *kmsg.ListTransactionsRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.ListTransactionsResponse)
	pattern, ok := compileIDPattern(stringOf(req.TransactionalIDPattern))
	if !ok {
		resp.ErrorCode = codeInvalidRegularExpression
		return resp
	}
	states := map[string]bool{}
	for _, state := range distinct(req.StateFilters) {
		if states[state] = true; !slices.Contains(transactionStates, state) {
			resp.UnknownStateFilters = append(resp.UnknownStateFilters, state)
		}
	}
	slices.Sort(req.ProducerIDFilters)
	now := access.Now().UnixMilli()
	err := access.Transactions(c.ctx, func(t *coordinator.Transaction) {
		_, named := slices.BinarySearch(req.ProducerIDFilters, t.Producer.ID)
		switch {
		case len(states) > 0 && !states[t.Phase.String()]:
		case len(req.ProducerIDFilters) > 0 && !named:
		case req.DurationFilterMillis >= 0 && now-startMillis(t) <= req.DurationFilterMillis:
		case pattern != nil && !pattern.MatchString(t.ID):
		default:
			resp.TransactionStates = append(resp.TransactionStates, kmsg.ListTransactionsResponseTransactionState{
				TransactionalID: t.ID, ProducerID: t.Producer.ID, TransactionState: t.Phase.String(),
			})
		}
	})
	if err != nil {
		resp.ErrorCode, resp.TransactionStates = codeCoordinatorLoadInProgress, nil
	}
	return resp
}

// compileIDPattern returns an expression that must match a whole id, or nil for an empty one.
func compileIDPattern(text string) (_ *regexp.Regexp, ok bool) {
	if text == "" || len(text) > maxIDPattern {
		return nil, text == ""
	}
	if _, err := regexp.Compile(text); err != nil { // the parentheses below could balance it
		return nil, false
	}
	pattern, err := regexp.Compile(`^(?:` + text + `)$`)
	return pattern, err == nil
}

func (c *conn) describeProducers(access *broker.Access, req *kmsg.DescribeProducersRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.DescribeProducersResponse)
	named := partitionSet{}
	for _, t := range req.Topics {
		topic := kmsg.DescribeProducersResponseTopic{Topic: t.Topic}
		for _, id := range t.Partitions {
			if named.add(t.Topic, id) != nil {
				continue
			}
			producers, err := c.activeProducers(access, t.Topic, id)
			topic.Partitions = append(topic.Partitions, kmsg.DescribeProducersResponseTopicPartition{
				Partition: id, ErrorCode: codeOf(err), ActiveProducers: producers,
			})
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp
}

type activeProducer = kmsg.DescribeProducersResponseTopicPartitionActiveProducer

func (c *conn) activeProducers(access *broker.Access, topic string, id int32) ([]activeProducer, error) {
	if _, err := access.CurrentTopic(topic, metadata.ActionPoll); err != nil {
		return nil, err
	}
	p, err := c.ledPartition(access, topic, id, -1)
	if err != nil {
		return nil, err
	}
	states, err := p.Producers(c.ctx)
	producers := make([]activeProducer, len(states))
	for i, s := range states {
		producers[i] = activeProducer{
			ProducerID: s.ID, ProducerEpoch: int32(s.Epoch), LastSequence: s.LastSequence, LastTimestamp: s.LastTimestamp, CoordinatorEpoch: -1,
			CurrentTxnStartOffset: s.FirstOffset,
		}
	}
	return producers, err
}
