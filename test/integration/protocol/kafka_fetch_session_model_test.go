package protocol

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/testseed"
	"github.com/whippetmq/whippet/wire"
)

// fetchView is what a consumer knows of its partitions. The offset of each key is 0.
type fetchView map[fleet.Position]kmsg.FetchResponseTopicPartition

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
			v[fleet.Position{Topic: t.Topic, Partition: p.Partition, Offset: 0}] = p
		}
	}
	return v
}

// After each random event, a consumer with a session must know what a full fetch returns.
func TestKafkaFetchSessionEqualsFullFetches(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(testseed.Get(t), 0))
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n, k := fleet.StartRawKafka(f)
		k.CreateTopic("u")
		stream, topics := wire.Name(metadata.KafkaStream), []string{"t", "u"}
		permissions := func(poll bool) *wire.Permissions {
			return &wire.Permissions{Global: wire.GlobalPermissions{PollMessages: poll}}
		}
		admin := f.Connect(0)
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		user := wire.CreateUser{Username: "alice", Password: "password", Status: wire.UserActive, Permissions: permissions(true)}
		_, err := admin.CreateUser(t.Context(), user)
		must(err)
		consumer := k.Another()
		consumer.Login = "\x00alice\x00password"
		s, full := &fleet.RawSession{KafkaConn: consumer.Connect(k.Seed)}, consumer.Connect(k.Seed)
		producer, sequences := k.Producer("p"), [3]int32{}
		view, level, permitted, compared := fetchView{}, int8(1), true, 0
		var assigned []fleet.Position
		const steps = 600
		for step := range steps {
			at := fleet.Position{Topic: topics[rng.IntN(2)], Partition: rng.Int32N(3), Offset: 0}
			var changed, forgotten []fleet.Position
			index := slices.IndexFunc(assigned, func(p fleet.Position) bool { return p.Topic == at.Topic && p.Partition == at.Partition })
			event := rng.IntN(100)
			switch {
			case !permitted && event < 50, event < 1:
				permitted = !permitted
				must(admin.UpdatePermissions(t.Context(), "alice", permissions(permitted)))
			case event < 25:
				k.Want("produce", k.Append(at.Topic, at.Partition), nil)
			case event < 40:
				k.Want("produce in a transaction", producer.Produce(12, at.Partition, sequences[at.Partition], "x"), nil)
				sequences[at.Partition]++
			case event < 48 && sequences != [3]int32{}:
				k.Want("EndTxn", producer.End(5, rng.IntN(2) == 0), nil)
				sequences = [3]int32{}
			case event < 58:
				deleteRecords(k, fleet.Position{Topic: at.Topic, Partition: at.Partition, Offset: -1})
			case event < 64:
				n.Move(stream, wire.Name(at.Topic), uint32(at.Partition), max(0, rng.IntN(8)-5))
			case event < 65:
				must(admin.PurgeTopic(t.Context(), metadata.KafkaStream, "u"))
			case event < 66:
				k.DeleteTopic("u")
				k.CreateTopic("u")
			case event < 69:
				level = 1 - level
			case event < 73 && index >= 0:
				assigned, forgotten = slices.Delete(assigned, index, index+1), []fleet.Position{at}
				delete(view, at)
			case index < 0:
				assigned, changed = append(assigned, at), []fleet.Position{at}
			}
			for i, p := range assigned { // most partitions are consumed to their end, and a few seek
				known, ok := view[fleet.Position{Topic: p.Topic, Partition: p.Partition, Offset: 0}]
				if end := []int64{known.HighWatermark, known.LastStableOffset}[level]; ok && rng.IntN(30) == 0 {
					assigned[i].Offset = rng.Int64N(max(end, 0) + 2)
				} else if ok && end >= 0 && rng.IntN(4) > 0 {
					assigned[i].Offset = end
				}
				if assigned[i] != p {
					changed = append(changed, assigned[i])
				}
			}
			time.Sleep(time.Duration(rng.IntN(10)) * time.Millisecond)

			reference := (&fleet.RawSession{Epoch: -1}).Request(assigned...)
			req := s.Request(changed...)
			for _, p := range forgotten {
				forgetting(req, p.Topic, p.Partition)
			}
			reference.IsolationLevel, req.IsolationLevel = level, level
			before := fetchView{}.apply(full.Call(reference).(*kmsg.FetchResponse))
			resp := s.Fetch(req)
			k.Want("the session", resp.ErrorCode, nil)
			view.apply(resp)
			if !reflect.DeepEqual(before, fetchView{}.apply(full.Call(reference).(*kmsg.FetchResponse))) {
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
