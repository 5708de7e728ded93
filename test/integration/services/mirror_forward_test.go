package services

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
)

// slowDown gives the source a round trip of 100 ms, and makes it refuse the batches that contain "poison".
func slowDown(m fleet.ScriptedMirror) {
	m.Source.Intercept(func(req kmsg.Request) kmsg.Response {
		time.Sleep(100 * time.Millisecond)
		if p, ok := req.(*kmsg.ProduceRequest); ok && bytes.Contains(p.Topics[0].Partitions[0].Records, []byte("poison")) {
			answers := []kmsg.ProduceResponseTopicPartition{{ErrorCode: kerr.InvalidTimestamp.Code}}
			return &kmsg.ProduceResponse{Topics: []kmsg.ProduceResponseTopic{{Topic: "t", TopicID: p.Topics[0].TopicID, Partitions: answers}}}
		}
		return nil
	})
}

// pipeline sends a batch without a producer id for each value before it reads a reply, as librdkafka does by default.
func pipeline(m fleet.ScriptedMirror, values ...string) (answers []kmsg.ProduceResponseTopicPartition) {
	conn, err := m.Dialer()(m.T.Context(), fleet.KafkaAddressOf(1))
	m.Must(err)
	defer conn.Close()
	var frames []byte
	for i, v := range values {
		req := &kmsg.ProduceRequest{Version: 8, Acks: -1, TimeoutMillis: 30000, Topics: []kmsg.ProduceRequestTopic{
			{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: fleet.OneRecordBatch(0, -1, -1, -1, v)}}},
		}}
		frames = append(frames, new(kmsg.RequestFormatter).AppendRequest(nil, req, int32(i))...)
	}
	m.MustReply(conn.Write(frames))
	for range values {
		var size uint32
		m.Must(binary.Read(conn, binary.BigEndian, &size))
		frame, resp := make([]byte, size), kmsg.ProduceResponse{Version: 8}
		m.MustReply(io.ReadFull(conn, frame))
		m.Must(resp.ReadFrom(frame[4:]))
		answers = append(answers, resp.Topics[0].Partitions[0])
	}
	return answers
}

func TestForwardingKeepsUpOverASlowLink(t *testing.T) {
	fleet.WithScriptedSource(t, "many small batches", func(t *testing.T, m fleet.ScriptedMirror) {
		m.CopyAll()
		slowDown(m)
		values, want, began := []string{}, []string{"0:a", "1:b"}, time.Now()
		for i := range 200 {
			values, want = append(values, fmt.Sprint(i)), append(want, fmt.Sprint(i+2, ":", i))
		}
		for i, a := range pipeline(m, values...) {
			if a.ErrorCode != 0 || a.BaseOffset != int64(i+2) {
				t.Fatalf("batch %d: %+v", i, a)
			}
		}
		if took := time.Since(began); took > 1500*time.Millisecond {
			t.Errorf("the writes took %v", took)
		}
		m.WantRecords(1, want...)
	})
	fleet.WithScriptedSource(t, "a refused batch fails alone", func(t *testing.T, m fleet.ScriptedMirror) {
		m.CopyAll()
		slowDown(m)
		for i, a := range pipeline(m, "c", "d", "poison", "e") {
			if (a.ErrorCode != 0) != (i == 2) {
				t.Errorf("batch %d: %+v", i, a)
			}
		}
		m.WantRecords(1, "0:a", "1:b", "2:c", "3:d", "4:e")
	})
}
