package kafkadiff

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// past is what a session remembers only for its notes.
type past struct {
	batches      map[string]history[[2]int32] // the accepted ranges of sequence numbers, by partition and producer epoch
	superseded   map[string]bool              // by partition with a transactional commit: an ordinary one has followed it
	acknowledged bool                         // a share consumer has acknowledged a record
	reset        bool                         // the share group's offset has been altered
}

// note adds a fact about the step to its answer, so that a rule of the table can be limited to that situation.
func (s *session) note(fact string, holds bool) {
	if holds {
		s.answer["Note."+fact] = "true"
	}
}

func (s *session) noteSituation(req kmsg.Request, resp kmsg.Response) {
	ok := succeeded(resp)
	switch req := req.(type) {
	case *kmsg.ProduceRequest:
		s.noteSequence(req.Topics[0], ok)
	case *kmsg.TxnOffsetCommitRequest:
		if ok {
			s.past.superseded[fmt.Sprint(req.Topics[0].Topic, req.Topics[0].Partitions[0].Partition)] = false
		}
		s.answer["Transaction.State"] = s.describeTransaction(req.TransactionalID).State
	case *kmsg.OffsetDeleteRequest:
		phase, _ := s.describeClassic()
		s.note("rebalancing", phase == "PreparingRebalance")
	case *kmsg.OffsetCommitRequest:
		partition := fmt.Sprint(req.Topics[0].Topic, req.Topics[0].Partitions[0].Partition)
		if _, pending := s.past.superseded[partition]; pending && ok {
			s.past.superseded[partition] = true
		}
	case *kmsg.OffsetFetchRequest:
		for _, superseded := range s.past.superseded {
			s.note("superseded", superseded)
		}
	case *kmsg.AlterShareGroupOffsetsRequest:
		s.past.reset = s.past.reset || ok
	}
	if key := kmsg.Key(req.Key()); !ok && (key == kmsg.OffsetCommit || key == kmsg.TxnOffsetCommit) {
		s.observeGroupExists()
	}
}

func (s *session) noteSequence(t kmsg.ProduceRequestTopic, accepted bool) {
	b := decodeBatches(t.Partitions[0].Records)[0]
	if b.ProducerID < 0 {
		return
	}
	key := fmt.Sprint(t.Topic, t.Partitions[0].Partition, b.ProducerID, b.ProducerEpoch)
	earlier, own := s.past.batches[key], [2]int32{b.FirstSequence, b.FirstSequence + b.NumRecords}
	s.note("in-sequence", b.Attributes&transactionalBatch != 0 && len(earlier) > 0 && own[0] == earlier.at(0)[1])
	s.note("late-start", len(earlier) == 0 && own[0] > 0 && b.Attributes&transactionalBatch != 0)
	s.note("duplicate", slices.Contains(earlier, own))
	if accepted && !slices.Contains(earlier, own) {
		s.past.batches[key] = append(earlier, own)
	}
}

// noteFreePartition precedes a new subscription. If one of a topic's two partitions is free, an assignor may choose either.
func (s *session) noteFreePartition(st step) {
	held, own := 0, s.member(st.arg("member")).states.at(0)
	resp := s.query(kmsg.ConsumerGroupDescribe, 1, fields{"Groups": s.group()}).(*kmsg.ConsumerGroupDescribeResponse)
	for _, m := range resp.Groups[0].Members {
		if m.MemberID == own.id && len(own.partitions) == 0 && m.MemberType == 1 {
			continue // all that this member of the consumer protocol holds is revoked
		}
		for _, t := range m.Assignment.TopicPartitions {
			if t.Topic == s.topic(st) {
				held += len(t.Partitions)
			}
		}
	}
	s.note("free-partition", held == 1)
}

// observeGroupExists follows a refused request, so that a side effect shows in the step that has caused it.
func (s *session) observeGroupExists() {
	resp := s.query(kmsg.OffsetDelete, 0, fields{"Group": s.group()}) // Kafka's read-only requests do not see such an effect yet
	s.answer["Group.Exists"] = fmt.Sprint(succeeded(resp))
}

// observeRecreatedTopics compares their configs, which must not include those of their predecessors.
func (s *session) observeRecreatedTopics() {
	var resources []fields
	for _, st := range (sequence{"DescribeConfigs", "DescribeConfigs topic=b"}) {
		if len(s.topicIDs[s.topic(st)]) > 1 {
			resources = append(resources, s.topicResource(st, "ConfigNames", configNames()))
		}
	}
	if resources != nil {
		s.observe(s.query(kmsg.DescribeConfigs, 4, fields{"Resources": resources}))
	}
}
