package server

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/testseed"
	"github.com/whippetmq/whippet/wire"
)

// fetchView is what a consumer knows of its partitions. The offset of each key is 0.
type fetchView map[position]kmsg.FetchResponseTopicPartition

// apply adds a response. A partition that it omits has no error, no records and the same offsets.
func (v fetchView) apply(resp *kmsg.FetchResponse) fetchView {
	for key, p := range v {
		p.ErrorCode, p.RecordBatches, p.AbortedTransactions = 0, nil, nil
		v[key] = p
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if len(p.RecordBatches) == 0 {
				p.RecordBatches, p.AbortedTransactions = nil, nil
			}
			v[position{t.Topic, p.Partition, 0}] = p
		}
	}
	return v
}

// After each random event, a consumer with a session must know what a full fetch returns.
func TestKafkaFetchSessionEqualsFullFetches(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(testseed.Get(t), 0))
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		n, k := startRawKafka(f)
		k.createTopic("u")
		stream, topics := wire.Name(metadata.KafkaStream), []string{"t", "u"}
		permissions := func(poll bool) *wire.Permissions {
			return &wire.Permissions{Global: wire.GlobalPermissions{PollMessages: poll}}
		}
		admin := f.connect(0)
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		user := wire.CreateUser{Username: "alice", Password: "password", Status: wire.UserActive, Permissions: permissions(true)}
		_, err := admin.CreateUser(t.Context(), user)
		must(err)
		consumer := k.another()
		consumer.login = "\x00alice\x00password"
		s, full := &rawSession{kafkaConn: consumer.connect(k.seed)}, consumer.connect(k.seed)
		producer, sequences := k.producer("p"), [3]int32{}
		view, level, permitted, compared := fetchView{}, int8(1), true, 0
		var assigned []position
		const steps = 600
		for step := range steps {
			at := position{topics[rng.IntN(2)], rng.Int32N(3), 0}
			var changed, forgotten []position
			index := slices.IndexFunc(assigned, func(p position) bool { return p.topic == at.topic && p.partition == at.partition })
			event := rng.IntN(100)
			switch {
			case !permitted && event < 50, event < 1:
				permitted = !permitted
				must(admin.UpdatePermissions(t.Context(), "alice", permissions(permitted)))
			case event < 25:
				k.want("produce", k.append(at.topic, at.partition), nil)
			case event < 40:
				k.want("produce in a transaction", producer.produce(12, at.partition, sequences[at.partition], "x"), nil)
				sequences[at.partition]++
			case event < 48 && sequences != [3]int32{}:
				k.want("EndTxn", producer.end(5, rng.IntN(2) == 0), nil)
				sequences = [3]int32{}
			case event < 58:
				deleteRecords(k, position{at.topic, at.partition, -1})
			case event < 64:
				n.move(stream, wire.Name(at.topic), uint32(at.partition), max(0, rng.IntN(8)-5))
			case event < 65:
				must(admin.PurgeTopic(t.Context(), metadata.KafkaStream, "u"))
			case event < 66:
				k.deleteTopic("u")
				k.createTopic("u")
			case event < 69:
				level = 1 - level
			case event < 73 && index >= 0:
				assigned, forgotten = slices.Delete(assigned, index, index+1), []position{at}
				delete(view, at)
			case index < 0:
				assigned, changed = append(assigned, at), []position{at}
			}
			for i, p := range assigned { // most partitions are consumed to their end, and a few seek
				known, ok := view[position{p.topic, p.partition, 0}]
				if end := []int64{known.HighWatermark, known.LastStableOffset}[level]; ok && rng.IntN(30) == 0 {
					assigned[i].offset = rng.Int64N(max(end, 0) + 2)
				} else if ok && end >= 0 && rng.IntN(4) > 0 {
					assigned[i].offset = end
				}
				if assigned[i] != p {
					changed = append(changed, assigned[i])
				}
			}
			time.Sleep(time.Duration(rng.IntN(10)) * time.Millisecond)

			reference := (&rawSession{epoch: -1}).request(assigned...)
			req := s.request(changed...)
			for _, p := range forgotten {
				forgetting(req, p.topic, p.partition)
			}
			reference.IsolationLevel, req.IsolationLevel = level, level
			before := fetchView{}.apply(full.call(reference).(*kmsg.FetchResponse))
			resp := s.fetch(req)
			k.want("the session", resp.ErrorCode, nil)
			view.apply(resp)
			if !reflect.DeepEqual(before, fetchView{}.apply(full.call(reference).(*kmsg.FetchResponse))) {
				continue // a marker or an election has intervened
			}
			if compared++; !reflect.DeepEqual(view, before) {
				t.Fatalf("step %d, event %d in %v, at %v:\nthe session has %+v\na full fetch has %+v", step, event, at, assigned, view, before)
			}
		}
		if compared < steps/2 {
			t.Errorf("only %d of %d steps were compared", compared, steps)
		}
	})
}
