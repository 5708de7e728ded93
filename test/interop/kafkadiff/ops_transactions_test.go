package kafkadiff

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The producer i is idempotent. The producers p and q are transactional, in versions 1 and 2 of KIP-890.
var transactionOperations = map[string]operation{
	"InitProducerId":  {"producer=p recover=no|yes|yes|yes age=0|1|2 timeout=900000|0", (*session).initProducerID},
	"EndTxn":          {"producer=p age=0|1|2|9 commit=yes|no|no|no|no", (*session).endTxn},
	"TxnOffsetCommit": {commitParams + "producer=p producer-age=0|1 add=yes|no", (*session).txnOffsetCommit},
	"BumpEpoch": {"", func(s *session, _ step) { // as an idempotent producer does by itself after an error
		if p := s.producers["i"].at(0); p != nil {
			s.learnProducer("i", p.id, p.epoch+1)
		}
	}},
	"DescribeProducers": {inPartition, func(s *session, st step) { s.ask(kmsg.DescribeProducers, 0, fields{"Topics": s.partitionID(st)}) }},
	"DescribeTransactions": {"producer=p|unknown", func(s *session, st step) {
		s.ask(kmsg.DescribeTransactions, 0, fields{"TransactionalIDs": s.prefix + st.arg("producer")})
	}},
	"ListTransactions": {"state=any|Ongoing|Empty|CompleteCommit|CompleteAbort|Bogus", func(s *session, st step) {
		s.ask(kmsg.ListTransactions, 2, fields{
			"TransactionalIDPattern": s.prefix + ".*", "StateFilters": when(st.arg("state") != "any", st.arg("state")),
		})
	}},
}

// producer is one epoch of a producer.
type producer struct {
	transactionalID string
	addsExplicitly  bool
	id              int64
	epoch           int16
	sequences       map[string]history[int32] // the next one, by partition
}

func (p *producer) sign(f fields) fields {
	f["TransactionalID"], f["ProducerID"], f["ProducerEpoch"] = p.transactionalID, p.id, p.epoch
	return f
}

// version returns that of EndTxn and TxnOffsetCommit.
func (p *producer) version() int {
	if p.addsExplicitly {
		return 4
	}
	return 5
}

// producer returns nil if the step's producer has no id yet.
func (s *session) producer(st step, ageParam string) *producer {
	if st.arg("producer") == "none" {
		return &producer{id: -1, epoch: -1}
	}
	return s.producers[st.arg("producer")].at(st.number(ageParam))
}

func (s *session) learnProducer(name string, id int64, epoch int16) {
	if last := s.producers[name].at(0); last != nil && last.id == id && last.epoch == epoch {
		return
	}
	p := &producer{addsExplicitly: name == "p", id: id, epoch: epoch, sequences: map[string]history[int32]{}}
	if name != "i" {
		p.transactionalID, s.aliases[id] = s.prefix+name, name
	} else if epoch == 0 {
		s.aliases[id] = fmt.Sprint("i#", len(s.producers[name]))
	}
	s.producers[name] = append(s.producers[name], p)
}

func (s *session) initProducerID(st step) {
	name := st.arg("producer")
	f := fields{"TransactionalID": when(name != "i", s.prefix+name), "TransactionTimeoutMillis": st.number("timeout")}
	if p := s.producer(st, "age"); p != nil && st.is("recover") {
		f["ProducerID"], f["ProducerEpoch"] = p.id, p.epoch
	}
	defer s.watchMarkers(s.prefix + name)()
	resp := s.send(s.user, request(kmsg.InitProducerID, 5, f)).(*kmsg.InitProducerIDResponse)
	if succeeded(resp) {
		s.learnProducer(name, resp.ProducerID, resp.ProducerEpoch)
	}
	s.observe(resp)
}

func (s *session) endTxn(st step) {
	p := s.producer(st, "age")
	if p == nil {
		return
	}
	resp := s.change(kmsg.EndTxn, p.version(), p.sign(fields{"Commit": st.is("commit")})).(*kmsg.EndTxnResponse)
	if succeeded(resp) && !p.addsExplicitly {
		s.learnProducer(st.arg("producer"), resp.ProducerID, resp.ProducerEpoch)
	}
}

func (s *session) describeTransaction(id string) kmsg.DescribeTransactionsResponseTransactionState {
	return s.query(kmsg.DescribeTransactions, 0, fields{"TransactionalIDs": id}).(*kmsg.DescribeTransactionsResponse).TransactionStates[0]
}

// watchMarkers precedes a request that may end a transaction. Its result waits for the markers, and compares where the partitions end.
func (s *session) watchMarkers(id string) func() {
	open, ends := s.describeTransaction(id), []fields{}
	for _, t := range open.Topics {
		if !strings.HasPrefix(t.Topic, s.prefix) {
			continue
		}
		var partitions []fields
		resp := s.query(kmsg.DescribeProducers, 0, fields{"Topics": fields{"Topic": t.Topic, "Partitions": t.Partitions}})
		for _, p := range resp.(*kmsg.DescribeProducersResponse).Topics[0].Partitions {
			s.note("unused-partition", !slices.ContainsFunc(p.ActiveProducers, func(a activeProducer) bool {
				return a.ProducerID == open.ProducerID && a.CurrentTxnStartOffset >= 0
			}))
			partitions = append(partitions, fields{"Partition": p.Partition, "Timestamp": -1})
		}
		ends = append(ends, fields{"Topic": t.Topic, "Partitions": partitions})
	}
	return func() {
		s.await("the markers", func() bool {
			s.answer["Transaction.State"] = s.describeTransaction(id).State
			return !strings.HasPrefix(s.answer["Transaction.State"], "Prepare")
		})
		if len(ends) > 0 {
			s.observe(s.query(kmsg.ListOffsets, 10, fields{"ReplicaID": -1, "Topics": ends}))
		}
	}
}

type activeProducer = kmsg.DescribeProducersResponseTopicPartitionActiveProducer

func (s *session) txnOffsetCommit(st step) {
	p := s.producer(st, "producer-age")
	if p == nil {
		return
	}
	if p.addsExplicitly && st.is("add") {
		s.change(kmsg.AddOffsetsToTxn, 3, p.sign(fields{"Group": s.group()}))
	}
	s.change(kmsg.TxnOffsetCommit, p.version(), p.sign(s.commit(st)))
}
