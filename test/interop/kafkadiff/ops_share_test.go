package kafkadiff

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The share consumers v and w read partition 0 of the topic a.
var shareOperations = map[string]operation{
	"ShareFetch": {"member=v records=100|1|2|4|7 strict=no|yes|yes|yes session=next|future", (*session).shareFetch},
	"ShareAcknowledge": {
		"member=v type=accept|release|release|release|release|reject|renew of=all|first|first|last|last|again|other session=next|future",
		(*session).shareAcknowledge,
	},
	"ShareHeartbeat": {"member=v ahead=0|100", func(s *session, st step) {
		c := s.shareConsumer(st.arg("member"))
		s.answer["ShareGroupHeartbeat.ErrorCode"] = errorName(s.shareHeartbeat(c, max(c.epoch, 1)+int32(st.number("ahead"))).ErrorCode)
	}},
	"ShareLeave": {"member=v", func(s *session, st step) {
		c := s.shareConsumer(st.arg("member"))
		s.closeShareSession(c)
		s.observe(s.shareHeartbeat(c, -1))
	}},
	"ShareConfig": {"start=earliest", func(s *session, st step) {
		s.ask(kmsg.IncrementalAlterConfigs, 1, fields{"Resources": fields{
			"ResourceType": kmsg.ConfigResourceTypeGroupConfig, "ResourceName": s.group(),
			"Configs": fields{"Name": "share.auto.offset.reset", "Value": st.arg("start")},
		}})
	}},
	"ShareGroupDescribe": {"", func(s *session, _ step) { s.ask(kmsg.ShareGroupDescribe, 1, fields{"GroupIDs": s.group()}) }},
	"DescribeShareGroupOffsets": {"topic=a|b partition=0", func(s *session, st step) {
		// Kafka retries an unknown partition for longer than a step may take.
		s.ask(kmsg.DescribeShareGroupOffsets, 1, fields{"Groups": fields{"GroupID": s.group(), "Topics": s.partitionID(st)}})
	}},
	"AlterShareGroupOffsets": {inPartition + "offset=0|1|3|6", func(s *session, st step) {
		s.ask(kmsg.AlterShareGroupOffsets, 0, fields{"GroupID": s.group(), "Topics": s.partition(st, fields{"StartOffset": st.number("offset")})})
	}},
}

type shareConsumer struct {
	id           string
	epoch        int32 // as a member; 0 or less = it is none
	sessionEpoch int32
	held, acked  []int64 // acked are the offsets of its last acknowledgement
}

func (s *session) shareConsumer(name string) *shareConsumer {
	if s.sharers[name] == nil {
		s.sharers[name], s.aliases[name] = &shareConsumer{id: name}, name
	}
	return s.sharers[name]
}

func (s *session) shareHeartbeat(c *shareConsumer, epoch int32) *kmsg.ShareGroupHeartbeatResponse {
	resp := s.query(kmsg.ShareGroupHeartbeat, 1, fields{
		"GroupID": s.group(), "MemberID": c.id, "MemberEpoch": epoch, "SubscribedTopicNames": when(epoch == 0, s.prefix+"a"),
	}).(*kmsg.ShareGroupHeartbeatResponse)
	if resp.ErrorCode == 0 {
		c.epoch = resp.MemberEpoch
	}
	return resp
}

// joinShareGroup reports whether the consumer has the partition. Kafka assigns it some heartbeats after the join.
func (s *session) joinShareGroup(c *shareConsumer) bool {
	if c.epoch <= 0 && len(s.topicIDs[s.prefix+"a"]) > 0 {
		s.await("a share consumer's assignment", func() bool {
			resp := s.shareHeartbeat(c, max(c.epoch, 0))
			s.answer["ShareGroupHeartbeat.ErrorCode"] = errorName(resp.ErrorCode)
			return resp.ErrorCode != 0 || resp.Assignment != nil && len(resp.Assignment.TopicPartitions) > 0
		})
	}
	return c.epoch > 0
}

func (s *session) shareRequest(c *shareConsumer, st step, partition fields) fields {
	epoch := c.sessionEpoch
	if st.arg("session") == "future" {
		epoch += future
	}
	return fields{
		"GroupID": s.group(), "MemberID": c.id, "ShareSessionEpoch": epoch,
		"Topics": fields{"TopicID": s.topicID(s.prefix+"a", false), "Partitions": partition},
	}
}

// shareFetch compares the offsets by delivery count, however a server divides them into ranges. A server may answer without records
// while it loads the partition, so only several empty responses mean that there are none. No request tells when it has finished.
func (s *session) shareFetch(st step) {
	c := s.shareConsumer(st.arg("member"))
	if !s.joinShareGroup(c) {
		return
	}
	s.note("reset", s.past.reset)
	s.note("unacknowledged", !s.past.acknowledged)
	waitMillis := 2000
	if s.shareLoaded {
		waitMillis = 100
	}
	var code int16
	deliveries := map[int16][]int64{}
	for attempt := 0; attempt < 3 && code == 0 && len(deliveries) == 0; attempt++ {
		f := s.shareRequest(c, st, fields{})
		maps.Copy(f, fields{
			"MaxWaitMillis": waitMillis, "MinBytes": 1, "MaxBytes": 1 << 20, "MaxRecords": st.number("records"),
			"BatchSize": st.number("records"), "ShareAcquireMode": when(st.is("strict"), 1),
		})
		resp := s.send(c.id, request(kmsg.ShareFetch, 2, f)).(*kmsg.ShareFetchResponse)
		if code = resp.ErrorCode; code == 0 {
			c.sessionEpoch++
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				code = cmp.Or(code, p.ErrorCode)
				c.receive(p, deliveries)
			}
		}
	}
	s.shareLoaded = s.shareLoaded || code == 0
	s.answer["ShareFetch.ErrorCode"], s.answer["ShareFetch.Deliveries"] = errorName(code), fmt.Sprint(deliveries)
}

// receive takes the acquired offsets for which the response has a record.
func (c *shareConsumer) receive(p kmsg.ShareFetchResponseTopicPartition, deliveries map[int16][]int64) {
	for _, b := range decodeBatches(p.Records) {
		for _, r := range p.AcquiredRecords {
			for offset := max(r.FirstOffset, b.FirstOffset); offset <= min(r.LastOffset, b.FirstOffset+int64(b.LastOffsetDelta)); offset++ {
				deliveries[r.DeliveryCount], c.held = append(deliveries[r.DeliveryCount], offset), append(c.held, offset)
			}
		}
	}
	slices.Sort(c.held)
}

func (s *session) shareAcknowledge(st step) {
	c, other := s.shareConsumer(st.arg("member")), s.shareConsumer(map[string]string{"v": "w", "w": "v"}[st.arg("member")])
	offsets := slices.Clone(map[string][]int64{
		"all": c.held, "first": c.held[:min(1, len(c.held))], "last": c.held[max(len(c.held)-2, 0):], "again": c.acked, "other": other.held,
	}[st.arg("of")])
	if len(offsets) == 0 {
		return
	}
	var batches []fields
	for i, offset := range offsets {
		if i == 0 || offset != offsets[i-1]+1 {
			kind := slices.Index([]string{"gap", "accept", "release", "reject", "renew"}, st.arg("type"))
			batches = append(batches, fields{"FirstOffset": offset, "AcknowledgeTypes": kind})
		}
		batches[len(batches)-1]["LastOffset"] = offset
	}
	f, renews := s.shareRequest(c, st, fields{"AcknowledgementBatches": batches}), st.arg("type") == "renew"
	f["IsRenewAck"] = renews
	resp := s.send(c.id, request(kmsg.ShareAcknowledge, 2, f)).(*kmsg.ShareAcknowledgeResponse)
	if resp.ErrorCode == 0 {
		c.sessionEpoch++
	}
	if succeeded(resp) && !renews {
		s.past.acknowledged = true
		c.acked, c.held = offsets, slices.DeleteFunc(c.held, func(offset int64) bool { return slices.Contains(offsets, offset) })
	}
	s.observe(resp)
}

// closeShareSession releases the records first, because Kafka would do so only after its response.
func (s *session) closeShareSession(c *shareConsumer) {
	if c.sessionEpoch > 0 {
		s.shareAcknowledge(step("ShareAcknowledge type=release member=" + c.id))
		resp := s.send(c.id, request(kmsg.ShareAcknowledge, 2, fields{"GroupID": s.group(), "MemberID": c.id, "ShareSessionEpoch": -1}))
		s.answer["ShareAcknowledge.Close["+c.id+"]"] = errorName(resp.(*kmsg.ShareAcknowledgeResponse).ErrorCode)
		c.sessionEpoch, c.held = 0, nil
	}
}

func (s *session) closeShareSessions() {
	for _, name := range slices.Sorted(maps.Keys(s.sharers)) {
		s.closeShareSession(s.sharers[name])
	}
}
