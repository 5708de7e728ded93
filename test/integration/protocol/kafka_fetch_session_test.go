package server

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

func forgetting(req *kmsg.FetchRequest, topic string, partitions ...int32) *kmsg.FetchRequest {
	req.ForgottenTopics = append(req.ForgottenTopics, kmsg.FetchRequestForgottenTopic{Topic: topic, Partitions: partitions})
	return req
}

func deleteRecords(k *rawKafka, before position) {
	k.t.Helper()
	req := &kmsg.DeleteRecordsRequest{Version: 2, TimeoutMillis: 30000, Topics: []kmsg.DeleteRecordsRequestTopic{
		{Topic: before.topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: before.partition, Offset: before.offset}}},
	}}
	code := func(r *kmsg.DeleteRecordsResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode }
	k.want("DeleteRecords", code(routed(k, k.leader(before.topic, before.partition), req, code)), nil)
}

func inT(partition int32, offset int64) position { return position{"t", partition, offset} }

func TestKafkaFetchSessionProtocol(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(_ *testing.T, f *fleet) {
		f.startStandalone(withKafka)
		checkFetchSessionProtocol(newRawKafka(f, 1))
	})
}

// checkFetchSessionProtocol needs a single node with the empty topic "t". Apache Kafka 4.4 gives the same responses.
func checkFetchSessionProtocol(k *rawKafka) {
	const notFound, wrongEpoch = "FETCH_SESSION_ID_NOT_FOUND", "INVALID_FETCH_SESSION_EPOCH"
	s := &rawSession{kafkaConn: k.connect(k.seed)}
	s.want("the full request", s.request(inT(0, 0), inT(1, 0), inT(2, 0)), "0:0-0 1:0-0 2:0-0")
	s.want("no change", s.request(), "")
	k.append("t", 1)
	s.want("a record", s.request(), "1:0-1*")
	s.want("the same offset", s.request(), "1:0-1*")
	s.want("the next offset", s.request(inT(1, 1)), "")
	deleteRecords(k, inT(1, 1))
	s.want("a new log start", s.request(), "1:1-1")
	s.want("before the log start", s.request(inT(1, 0)), "1:OFFSET_OUT_OF_RANGE")
	s.want("an error is repeated", s.request(), "1:OFFSET_OUT_OF_RANGE")
	s.want("after an error", s.request(inT(1, 1)), "1:1-1")
	s.want("an unknown partition", s.request(inT(7, 0)), "7:UNKNOWN_TOPIC_OR_PARTITION")
	k.append("t", 2)
	s.want("forgotten partitions", forgetting(s.request(), "t", 7, 2, 99), "")
	s.want("added and forgotten at once", forgetting(s.request(inT(2, 0)), "t", 2), "")
	s.want("added again", s.request(inT(2, 1)), "2:0-1")

	for _, epoch := range []int32{s.epoch - 1, s.epoch + 1, -2} {
		req := s.request(inT(2, 0))
		req.SessionEpoch = epoch
		s.want(fmt.Sprint("epoch ", epoch), req, wrongEpoch)
	}
	for _, id := range []int32{0, s.id + 1} {
		req := s.request()
		req.SessionID = id
		s.want(fmt.Sprint("id ", id), req, notFound)
	}
	sessionless := &rawSession{s.kafkaConn, 0, -1}
	if sessionless.want("without a session", sessionless.request(inT(0, 0)), "0:0-0"); sessionless.id != 0 {
		k.t.Errorf("epoch -1 has opened session %d", sessionless.id)
	}
	s.want("none of these has changed the session", s.request(), "")

	// One batch fits into a response. The partitions take turns although each stays at its offset.
	k.append("t", 0)
	k.append("t", 1)
	s.epoch = 0
	s.want("at their ends", s.request(inT(2, 1), inT(0, 1), inT(1, 2)), "2:0-1 0:0-1 1:1-2")
	for _, want := range []string{"2:0-1*", "0:0-1*", "1:1-2*", "2:0-1*"} {
		req := s.request(inT(0, 0), inT(1, 1), inT(2, 0))
		req.MaxBytes = 1
		s.want("a full response", req, want)
	}

	replaced := *s
	s.epoch = 0
	s.want("a new session", s.request(inT(0, 1)), "0:0-1")
	replaced.want("the replaced session", replaced.request(), notFound)
	closed := *s
	s.epoch = -1
	s.want("closing", s.request(inT(0, 1)), "0:0-1")
	closed.want("the closed session", closed.request(), notFound)
	s.want("another session", s.request(inT(0, 1)), "0:0-1")
	emptied := *s
	if s.want("forgetting all", forgetting(s.request(), "t", 0), ""); s.id != 0 {
		k.t.Errorf("the empty session %d continues", s.id)
	}
	emptied.epoch++
	emptied.want("the empty session", emptied.request(), notFound)
}

func TestKafkaFetchSessionEndsItsLongPoll(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		n, k := startRawKafka(f)
		stream, topic := wire.Name(metadata.KafkaStream), wire.Name("t")
		leader := n.settled(stream, topic)[0]
		s := &rawSession{kafkaConn: k.connect(kafkaAddressOf(leader))}
		const wait = 20 * time.Second
		poll := func(what string, offset int64, event func(), want ...string) time.Duration {
			t.Helper()
			req := s.request(inT(0, offset))
			req.MinBytes, req.MaxWaitMillis, req.IsolationLevel = 1, int32(wait.Milliseconds()), 1
			began := time.Now()
			s.send(req)
			eventually(t, func() bool { return n.s[leader].Broker.Metrics().Parked == 1 })
			event()
			resp, err := s.receive(req)
			if err != nil {
				t.Fatal(err)
			}
			if got := summarize(s.advance(resp)); !slices.Contains(want, got) {
				t.Errorf("%s: got %q, want %q", what, got, want)
			}
			return time.Since(began)
		}
		early := func(what string, offset int64, event func(), want ...string) {
			t.Helper()
			if poll(what, offset, event, want...) >= wait {
				t.Errorf("%s has not ended the poll", what)
			}
		}
		early("a record", 0, func() { k.append("t", 0) }, "0:0-1*")
		p := k.producer("a")
		if poll("an open transaction", 1, func() { p.produce(12, 0, 0, "x") }, "0:0-2") < wait {
			t.Error("an open transaction has ended the poll")
		}
		early("a commit", 1, func() { p.commit(5) }, "0:0-3*")
		early("a new leader", 3, func() { n.move(stream, topic, 0, (leader+1)%3) }, "0:NOT_LEADER_FOR_PARTITION")
		n.move(stream, topic, 0, leader)
		poll("an idle partition", 3, func() {}, "0:0-3")
		poll("a leader that is cut off", 3, func() { n.isolate(leader, true) }, "0:NOT_LEADER_FOR_PARTITION")
		n.isolate(leader, false)
		n.move(stream, topic, 0, leader)
		early("a deletion", 3, func() { k.deleteTopic("t") }, "0:UNKNOWN_TOPIC_OR_PARTITION")
	})
}

func TestKafkaFetchSessionsAreBounded(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		const notFound = "FETCH_SESSION_ID_NOT_FOUND"
		node := f.startStandalone(withKafka)
		k, account := newRawKafka(f, 1), &node.Memory[memory.Fetches]
		wantSessions := func(count int64) {
			t.Helper()
			eventually(t, func() bool {
				return node.Broker.Metrics().FetchSessions == count && (account.Used() == 0) == (count == 0)
			})
		}
		open := func() *rawSession {
			s := &rawSession{kafkaConn: k.connect(k.seed)}
			s.want("a new session", s.request(inT(0, 0)), "0:0-0")
			return s
		}
		s := open()
		other := rawSession{k.connect(k.seed), s.id, s.epoch}
		other.want("on another connection", other.request(), notFound)
		for range 5 {
			time.Sleep(time.Minute)
			s.want("in use", s.request(), "")
		}
		wantSessions(1)
		time.Sleep(3 * time.Minute)
		wantSessions(0)
		s.want("after the eviction", s.request(), notFound)
		_ = open().Close()
		wantSessions(0)

		// Each partition is charged for the name of its topic.
		name := strings.Repeat("x", 30_000)
		large := func(share float64) (positions []position) {
			for i := range int32(share * float64(account.Size) / float64(len(name))) {
				positions = append(positions, position{name, i, 0})
			}
			return positions
		}
		holder, half := open(), large(0.5)
		if resp := holder.fetch(holder.request(half...)); resp.ErrorCode != 0 || account.Used() < account.Size/2 {
			t.Errorf("a large session: error %d, %d bytes", resp.ErrorCode, account.Used())
		}
		declined := &rawSession{kafkaConn: k.connect(k.seed)}
		if resp := declined.fetch(declined.request(half...)); resp.SessionID != 0 || len(resp.Topics[0].Partitions) != len(half) {
			t.Errorf("beyond the user's share: session %d, error %d", resp.SessionID, resp.ErrorCode)
		}
		holder.want("growing beyond the user's share", holder.request(large(0.8)...), notFound)
		if wantSessions(0); account.Full() != 2 {
			t.Errorf("the account was full %d times, want 2", account.Full())
		}
	})
}
