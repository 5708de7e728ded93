package services

import (
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/protocol/compressed"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

func initTransactor(r *fleet.Raw, id string) *wire.ResolveTransaction {
	r.T.Helper()
	var reply wire.TransactorReply
	if r.Must(&wire.InitTransactor{ID: id}, &reply); reply.Refusal.Code != 0 {
		r.T.Fatal(&reply.Refusal)
	}
	return &wire.ResolveTransaction{ID: id, Producer: reply.Producer}
}

// sendTransaction sends a payload to partitions of s/t.
func sendTransaction(r *fleet.Raw, of *wire.ResolveTransaction, payload string, partitions ...uint32) *wire.CommitTransaction {
	q := &wire.CommitTransaction{ID: of.ID, Producer: of.Producer}
	for _, p := range partitions {
		q.Sends = append(q.Sends, wire.TransactionSend{
			Stream: wire.Name("s"), Topic: wire.Name("t"), Partitioning: wire.PartitionID(p), Batch: fleet.Batch(r.T, payload),
		})
	}
	return q
}

func wantOutcome(r *fleet.Raw, q wire.Request, outcome wire.TransactionOutcome, code wire.ErrorCode) (result wire.TransactionResult) {
	r.T.Helper()
	if r.Must(q, &result); result.Outcome != outcome || result.Refusal.Code != code {
		r.T.Fatalf("%v: outcome %d with %d (%v), want %d with %d", q.Code(), result.Outcome, result.Refusal.Code, &result.Refusal, outcome, code)
	}
	return result
}

// The copies of a request name different partitions, as after a change of the partition count. At most one copy may take effect.
func TestRacingCopiesOfATransactionAgree(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.StartWithTopic(client.TopicConfig{Partitions: 3})
		for from := 1; from <= 3; from++ {
			for to := 1; to <= 3; to++ {
				f.Net.SlowDown(fleet.HostOf(from), fleet.HostOf(to), 4*time.Millisecond)
			}
		}
		nodes := []*fleet.Raw{fleet.Login(t, f.Running[1]), fleet.Login(t, f.Running[2]), fleet.Login(t, f.Running[3])}
		producer, outcomes := initTransactor(nodes[0], "x"), map[wire.TransactionOutcome]int{}
		var want []string
		for round := range 40 {
			payload := strings.Repeat("x", round+1)
			for i, n := range nodes {
				n.Write(n.Frame(sendTransaction(n, producer, payload, uint32(i))))
				time.Sleep(time.Duration(round) * time.Millisecond)
			}
			var results []wire.TransactionResult
			originals := 0
			for _, n := range nodes {
				var result wire.TransactionResult
				body, err := n.Read().Payload()
				if err != nil || result.Decode(body) != nil {
					t.Fatalf("round %d: %v, %x", round, err, body)
				}
				if results = append(results, result); result.Outcome != results[0].Outcome || result.Next != results[0].Next {
					t.Fatalf("round %d: %+v", round, results)
				}
				if result.Outcome == wire.OutcomeCommitted && !result.Duplicate {
					originals++
				}
			}
			if outcomes[results[0].Outcome]++; results[0].Outcome == wire.OutcomeCommitted {
				if want = append(want, payload); originals != 1 {
					t.Fatalf("round %d: %+v", round, results)
				}
			}
			producer.Producer = results[0].Next
		}
		if len(outcomes) != 2 || outcomes[wire.OutcomeAborted] == 0 || outcomes[wire.OutcomeCommitted] == 0 {
			t.Errorf("outcomes %v, want both commits and aborts", outcomes)
		}
		time.Sleep(time.Second)
		got := newTxRig(t, f.Connect(1), "reader").read("t")
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Errorf("the topic has %q, want %q", got, want)
		}
	})
}

func TestTransactionIsCheckedLikeItsParts(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		s := f.StartStandalone(func(c *server.Config) { c.Bus.MaxMessage = 1 << 20 })
		r := newTxRig(t, f.Connect(1), "client")
		r.topic("t", client.TopicConfig{}, "plain")
		r.topic("compacted", client.TopicConfig{Compacted: true})
		r.topic("packed", client.TopicConfig{ServerCompression: client.Zstd})
		root := fleet.Login(t, s)
		producer := initTransactor(root, "x")
		compress := func(payload string) wire.Batch {
			b, _ := compressed.Compress(nil, fleet.Batch(t, payload), compressed.Zstd)
			return b
		}
		offset := wire.TransactionOffset{Consumer: wire.SingleConsumer(wire.ID(1)), Stream: wire.Name("s"), Topic: wire.Name("t")}
		type request = wire.CommitTransaction
		for name, c := range map[string]struct {
			change func(q *request, s *wire.TransactionSend)
			want   wire.ErrorCode
		}{
			"empty":          {func(q *request, _ *wire.TransactionSend) { *q = request{ID: q.ID, Producer: q.Producer} }, wire.ErrInvalidCommand},
			"topic":          {func(_ *request, s *wire.TransactionSend) { s.Topic = wire.Name("nope") }, wire.ErrTopicIdNotFound},
			"partition":      {func(_ *request, s *wire.TransactionSend) { s.Partitioning.ID = 1 }, wire.ErrPartitionNotFound},
			"payload":        {func(_ *request, s *wire.TransactionSend) { s.Batch[len(s.Batch)-1]++ }, wire.ErrInvalidMessageChecksum},
			"header":         {func(_ *request, s *wire.TransactionSend) { s.Batch[24]++ }, wire.ErrInvalidBatchChecksum},
			"reserved bytes": {func(_ *request, s *wire.TransactionSend) { s.Batch[84] = 1 }, wire.ErrInvalidCommand},
			"short batch":    {func(_ *request, s *wire.TransactionSend) { s.Batch = s.Batch[:100] }, wire.ErrInvalidCommand},
			"trailing byte":  {func(_ *request, s *wire.TransactionSend) { s.Batch = append(s.Batch, 0) }, wire.ErrInvalidCommand},
			"no key":         {func(_ *request, s *wire.TransactionSend) { s.Topic = wire.Name("compacted") }, wire.ErrInvalidKeyValueLength},
			"expands too far": {
				func(_ *request, s *wire.TransactionSend) { s.Batch = compress(strings.Repeat("x", 2<<20)) }, wire.ErrTooBigMessagePayload,
			},
			"compressed body": {func(_ *request, s *wire.TransactionSend) {
				s.Batch = compress(strings.Repeat("x", 1000))
				s.Batch[len(s.Batch)-1]++
			}, wire.ErrInvalidBatchChecksum},
			"offset twice": {func(q *request, _ *wire.TransactionSend) { q.Offsets = append(q.Offsets, offset) }, wire.ErrInvalidCommand},
			"group": {
				func(q *request, _ *wire.TransactionSend) { q.Offsets[0].Consumer.Kind = wire.ConsumerGroup }, wire.ErrConsumerGroupIdNotFound,
			},
		} {
			t.Log(name)
			q := sendTransaction(root, producer, "lost", 0, 0)
			q.Offsets = append(q.Offsets, offset)
			c.change(q, &q.Sends[1])
			producer.Producer = wantOutcome(root, q, wire.OutcomeAborted, c.want).Next
		}

		// A repeated request reports the commit even if it has become invalid.
		q := sendTransaction(root, producer, strings.Repeat("x", 10_000), 0)
		q.Sends[0].Topic = wire.Name("packed")
		next := wantOutcome(root, q, wire.OutcomeCommitted, 0).Next
		if packed, err := r.Topic(r.ctx, "s", "packed"); err != nil || packed.SizeBytes > 2000 {
			t.Errorf("the topic with compression: %+v, %v", packed, err)
		}
		r.must(r.DeleteTopic(r.ctx, "s", "packed"))
		if result := wantOutcome(root, q, wire.OutcomeCommitted, 0); !result.Duplicate || result.Next != next {
			t.Errorf("repeated: %+v", result)
		}
		// A request that arrives after its resolution has no effect, although the previous transaction was committed.
		producer.Producer = next
		wantOutcome(root, producer, wire.OutcomeAborted, wire.ErrTransientNotAccepted)
		wantOutcome(root, sendTransaction(root, producer, "late", 0), wire.OutcomeAborted, wire.ErrTransientNotAccepted)

		half := textMessage(strings.Repeat("x", 1<<19))
		r.fails(r.tr.Do(r.ctx, func(tx *client.Tx) error { tx.Send("s", "t", half, half); return nil }), client.ErrMessageTooLarge)
		r.fails(r.commit("compacted", "no key"), wire.ErrInvalidKeyValueLength)
		r.must(r.tr.Do(r.ctx, func(tx *client.Tx) error {
			tx.Send("s", "compacted", client.Message{Key: []byte("k"), Payload: []byte("v")})
			return nil
		}))
		r.has("t", "plain")
		r.has("compacted", "v")
	})
}

func TestTransactorPermissions(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		s := f.StartStandalone()
		root := newTxRig(t, f.Connect(1), "root's")
		root.topic("t", client.TopicConfig{Partitions: 2}, "a")
		as := func(name string, global wire.GlobalPermissions) *fleet.Raw {
			_, err := root.CreateUser(root.ctx, wire.CreateUser{
				Username: name, Password: "password", Status: wire.UserActive, Permissions: &wire.Permissions{Global: global},
			})
			root.must(err)
			r := fleet.Dial(t, s)
			r.Login(name, "password")
			return r
		}
		sender, reader := as("sender", wire.GlobalPermissions{SendMessages: true}), as("reader", wire.GlobalPermissions{PollMessages: true})
		offsets := []wire.TransactionOffset{{Consumer: wire.SingleConsumer(wire.ID(1)), Stream: wire.Name("s"), Topic: wire.Name("t")}}
		q := sendTransaction(sender, initTransactor(sender, "sender's"), "denied", 0)
		q.Offsets = offsets
		q.Producer = wantOutcome(sender, q, wire.OutcomeAborted, wire.ErrUnauthorized).Next
		wantOutcome(reader, sendTransaction(reader, initTransactor(reader, "reader's"), "denied", 0), wire.OutcomeAborted, wire.ErrUnauthorized)

		q.Sends = nil
		for _, foreign := range []wire.Request{q, &wire.InitTransactor{ID: q.ID}, &wire.ResolveTransaction{ID: q.ID, Producer: q.Producer}} {
			reader.Want(foreign, wire.ErrUnauthorized)
		}
		r := newTxRig(t, f.Connect(1, client.WithCredentials("sender", "password")), "sender's")
		r.must(r.tr.Do(r.ctx, func(tx *client.Tx) error {
			tx.SendWith(client.FixedPartition(1), "s", "t", textMessage("b"))
			return nil
		}))
		_, err := r.Transactor(r.ctx, "root's")
		r.fails(err, client.ErrUnauthorized)
		root.has("t", "a", "b")
	})
}

func TestTransactorUsesUpItsEpochs(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		raw := fleet.Login(t, f.StartStandalone())
		r := newTxRig(t, f.Connect(1), "reader")
		r.topic("t", client.TopicConfig{})
		producer := initTransactor(raw, "x")
		for producer.Producer.Epoch < math.MaxInt16-1 {
			producer.Producer = wantOutcome(raw, producer, wire.OutcomeAborted, wire.ErrTransientNotAccepted).Next
		}
		last := sendTransaction(raw, producer, "a", 0)
		next := wantOutcome(raw, last, wire.OutcomeCommitted, 0).Next
		if again := wantOutcome(raw, last, wire.OutcomeCommitted, 0); next.ID == last.Producer.ID || again.Next != next {
			t.Fatalf("producer %v follows %v, and %v after a retry", next, last.Producer, again.Next)
		}
		producer.Producer = next
		wantOutcome(raw, sendTransaction(raw, producer, "b", 0), wire.OutcomeCommitted, 0)
		r.has("t", "a", "b")
	})
}

func TestTransactionTakesItsMemoryAtOnce(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.StartWithTopic(client.TopicConfig{Partitions: 6})
		raw, account := fleet.Login(t, f.Running[1]), &f.Running[1].Memory[memory.Forwards]
		account.Size = 4000
		q := sendTransaction(raw, initTransactor(raw, "x"), strings.Repeat("x", 2000), 0, 1, 2, 3, 4, 5)
		account.Add(3000)
		raw.Want(q, wire.ErrTransientNotAccepted)
		account.Give(3000)
		if wantOutcome(raw, q, wire.OutcomeCommitted, 0); account.Used() != 0 {
			t.Errorf("%d bytes are still held", account.Used())
		}
	})
}
