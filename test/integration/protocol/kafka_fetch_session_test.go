package protocol

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

func forgetting(req *kmsg.FetchRequest, topic string, partitions ...int32) *kmsg.FetchRequest {
	req.ForgottenTopics = append(req.ForgottenTopics, kmsg.FetchRequestForgottenTopic{Topic: topic, Partitions: partitions})
	return req
}

func deleteRecords(k *fleet.RawKafka, before fleet.Position) {
	k.T.Helper()
	req := &kmsg.DeleteRecordsRequest{Version: 2, TimeoutMillis: 30000, Topics: []kmsg.DeleteRecordsRequestTopic{
		{Topic: before.Topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: before.Partition, Offset: before.Offset}}},
	}}
	code := func(r *kmsg.DeleteRecordsResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode }
	k.Want("DeleteRecords", code(fleet.Routed(k, k.Leader(before.Topic, before.Partition), req, code)), nil)
}

func inT(partition int32, offset int64) fleet.Position {
	return fleet.Position{Topic: "t", Partition: partition, Offset: offset}
}

func TestKafkaFetchSessionProtocol(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(_ *testing.T, f *fleet.Fleet) {
		f.StartStandalone(fleet.WithKafka)
		checkFetchSessionProtocol(fleet.NewRawKafka(f, 1))
	})
}

// checkFetchSessionProtocol needs a single node with the empty topic "t". Apache Kafka 4.4 gives the same responses.
func checkFetchSessionProtocol(k *fleet.RawKafka) {
	const notFound, wrongEpoch = "FETCH_SESSION_ID_NOT_FOUND", "INVALID_FETCH_SESSION_EPOCH"
	s := &fleet.RawSession{KafkaConn: k.Connect(k.Seed)}
	s.Want("the full request", s.Request(inT(0, 0), inT(1, 0), inT(2, 0)), "0:0-0 1:0-0 2:0-0")
	s.Want("no change", s.Request(), "")
	k.Append("t", 1)
	s.Want("a record", s.Request(), "1:0-1*")
	s.Want("the same offset", s.Request(), "1:0-1*")
	s.Want("the next offset", s.Request(inT(1, 1)), "")
	deleteRecords(k, inT(1, 1))
	s.Want("a new log start", s.Request(), "1:1-1")
	s.Want("before the log start", s.Request(inT(1, 0)), "1:OFFSET_OUT_OF_RANGE")
	s.Want("an error is repeated", s.Request(), "1:OFFSET_OUT_OF_RANGE")
	s.Want("after an error", s.Request(inT(1, 1)), "1:1-1")
	s.Want("an unknown partition", s.Request(inT(7, 0)), "7:UNKNOWN_TOPIC_OR_PARTITION")
	k.Append("t", 2)
	s.Want("forgotten partitions", forgetting(s.Request(), "t", 7, 2, 99), "")
	s.Want("added and forgotten at once", forgetting(s.Request(inT(2, 0)), "t", 2), "")
	s.Want("added again", s.Request(inT(2, 1)), "2:0-1")

	for _, epoch := range []int32{s.Epoch - 1, s.Epoch + 1, -2} {
		req := s.Request(inT(2, 0))
		req.SessionEpoch = epoch
		s.Want(fmt.Sprint("epoch ", epoch), req, wrongEpoch)
	}
	for _, id := range []int32{0, s.ID + 1} {
		req := s.Request()
		req.SessionID = id
		s.Want(fmt.Sprint("id ", id), req, notFound)
	}
	sessionless := &fleet.RawSession{KafkaConn: s.KafkaConn, ID: 0, Epoch: -1}
	if sessionless.Want("without a session", sessionless.Request(inT(0, 0)), "0:0-0"); sessionless.ID != 0 {
		k.T.Errorf("epoch -1 has opened session %d", sessionless.ID)
	}
	s.Want("none of these has changed the session", s.Request(), "")

	// One batch fits into a response. The partitions take turns although each stays at its offset.
	k.Append("t", 0)
	k.Append("t", 1)
	s.Epoch = 0
	s.Want("at their ends", s.Request(inT(2, 1), inT(0, 1), inT(1, 2)), "2:0-1 0:0-1 1:1-2")
	for _, want := range []string{"2:0-1*", "0:0-1*", "1:1-2*", "2:0-1*"} {
		req := s.Request(inT(0, 0), inT(1, 1), inT(2, 0))
		req.MaxBytes = 1
		s.Want("a full response", req, want)
	}

	replaced := *s
	s.Epoch = 0
	s.Want("a new session", s.Request(inT(0, 1)), "0:0-1")
	replaced.Want("the replaced session", replaced.Request(), notFound)
	closed := *s
	s.Epoch = -1
	s.Want("closing", s.Request(inT(0, 1)), "0:0-1")
	closed.Want("the closed session", closed.Request(), notFound)
	s.Want("another session", s.Request(inT(0, 1)), "0:0-1")
	emptied := *s
	if s.Want("forgetting all", forgetting(s.Request(), "t", 0), ""); s.ID != 0 {
		k.T.Errorf("the empty session %d continues", s.ID)
	}
	emptied.Epoch++
	emptied.Want("the empty session", emptied.Request(), notFound)
}

func TestKafkaFetchSessionEndsItsLongPoll(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n, k := fleet.StartRawKafka(f)
		stream, topic := wire.Name(metadata.KafkaStream), wire.Name("t")
		leader := n.Settled(stream, topic)[0]
		s := &fleet.RawSession{KafkaConn: k.Connect(fleet.KafkaAddressOf(leader))}
		const wait = 20 * time.Second
		poll := func(what string, offset int64, event func(), want ...string) time.Duration {
			t.Helper()
			req := s.Request(inT(0, offset))
			req.MinBytes, req.MaxWaitMillis, req.IsolationLevel = 1, int32(wait.Milliseconds()), 1
			began := time.Now()
			s.Send(req)
			fleet.Eventually(t, func() bool { return n.S[leader].Broker.Metrics().Parked == 1 })
			event()
			resp, err := s.Receive(req)
			if err != nil {
				t.Fatal(err)
			}
			if got := fleet.Summarize(s.Advance(resp)); !slices.Contains(want, got) {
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
		early("a record", 0, func() { k.Append("t", 0) }, "0:0-1*")
		p := k.Producer("a")
		if poll("an open transaction", 1, func() { p.Produce(12, 0, 0, "x") }, "0:0-2") < wait {
			t.Error("an open transaction has ended the poll")
		}
		early("a commit", 1, func() { p.Commit(5) }, "0:0-3*")
		early("a new leader", 3, func() { n.Move(stream, topic, 0, (leader+1)%3) }, "0:NOT_LEADER_FOR_PARTITION")
		n.Move(stream, topic, 0, leader)
		poll("an idle partition", 3, func() {}, "0:0-3")
		poll("a leader that is cut off", 3, func() { n.Isolate(leader, true) }, "0:NOT_LEADER_FOR_PARTITION")
		n.Isolate(leader, false)
		n.Move(stream, topic, 0, leader)
		early("a deletion", 3, func() { k.DeleteTopic("t") }, "0:UNKNOWN_TOPIC_OR_PARTITION")
	})
}

func TestKafkaFetchSessionsAreBounded(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		const notFound = "FETCH_SESSION_ID_NOT_FOUND"
		node := f.StartStandalone(fleet.WithKafka)
		k, account := fleet.NewRawKafka(f, 1), &node.Memory[memory.Fetches]
		wantSessions := func(count int64) {
			t.Helper()
			fleet.Eventually(t, func() bool {
				return node.Broker.Metrics().FetchSessions == count && (account.Used() == 0) == (count == 0)
			})
		}
		open := func() *fleet.RawSession {
			s := &fleet.RawSession{KafkaConn: k.Connect(k.Seed)}
			s.Want("a new session", s.Request(inT(0, 0)), "0:0-0")
			return s
		}
		s := open()
		other := fleet.RawSession{KafkaConn: k.Connect(k.Seed), ID: s.ID, Epoch: s.Epoch}
		other.Want("on another connection", other.Request(), notFound)
		for range 5 {
			time.Sleep(time.Minute)
			s.Want("in use", s.Request(), "")
		}
		wantSessions(1)
		time.Sleep(3 * time.Minute)
		wantSessions(0)
		s.Want("after the eviction", s.Request(), notFound)
		_ = open().Close()
		wantSessions(0)

		// Each partition is charged for the name of its topic.
		name := strings.Repeat("x", 30_000)
		large := func(share float64) (positions []fleet.Position) {
			for i := range int32(share * float64(account.Size) / float64(len(name))) {
				positions = append(positions, fleet.Position{Topic: name, Partition: i, Offset: 0})
			}
			return positions
		}
		holder, half := open(), large(0.5)
		if resp := holder.Fetch(holder.Request(half...)); resp.ErrorCode != 0 || account.Used() < account.Size/2 {
			t.Errorf("a large session: error %d, %d bytes", resp.ErrorCode, account.Used())
		}
		declined := &fleet.RawSession{KafkaConn: k.Connect(k.Seed)}
		if resp := declined.Fetch(declined.Request(half...)); resp.SessionID != 0 || len(resp.Topics[0].Partitions) != len(half) {
			t.Errorf("beyond the user's share: session %d, error %d", resp.SessionID, resp.ErrorCode)
		}
		holder.Want("growing beyond the user's share", holder.Request(large(0.8)...), notFound)
		if wantSessions(0); account.Full() != 2 {
			t.Errorf("the account was full %d times, want 2", account.Full())
		}
	})
}
