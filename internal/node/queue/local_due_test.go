package queue

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/kafkarecord"
	"github.com/whippetmq/whippet/internal/protocol/recordbatch"
	"github.com/whippetmq/whippet/internal/state/share"
	"github.com/whippetmq/whippet/internal/storage/reader"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/wire"
)

const largeBatch = 1000

var producers = map[string]func(*queueRig, ...wire.Message){"Iggy": (*queueRig).send, "Kafka": (*queueRig).produce}

// scheduleScattered sends large batches whose keys are their offsets, and returns the few offsets that are then due. The log is on disk.
func (k *queueRig) scheduleScattered(send func(*queueRig, ...wire.Message), batches int) (due []uint64) {
	var messages []wire.Message
	for offset := range uint64(batches * largeBatch) {
		delay := day
		if offset%50 == 7 || offset%500 == 8 {
			delay = 10 * time.Second
			due = append(due, offset)
		}
		messages = append(messages, job(fmt.Sprint(offset), after(delay)))
	}
	for batch := range slices.Chunk(messages, largeBatch) {
		send(k, batch...)
	}
	k.queue()
	k.pass(time.Second)
	k.restart()
	k.queue()
	k.pass(10 * time.Second)
	return due
}

// offsetsIn returns the offsets of all messages in a reply, locked or not, and compares them with their keys.
func (k *queueRig) offsetsIn(records []byte, kafka bool) (offsets []uint64) {
	add := func(m wire.MessageView, offset uint64) {
		if key := string(kafkarecord.Decode(&m).Key); key != fmt.Sprint(offset) {
			k.T.Fatalf("offset %d has the key %s", offset, key)
		}
		offsets = append(offsets, offset)
	}
	for len(records) > 0 && kafka {
		b, rest, err := recordbatch.Parse(records)
		k.Require(err)
		plain, err := recordbatch.AppendMessages(nil, b, 0, 1)
		k.Require(err)
		for m := range wire.Batch(plain).Messages() {
			add(m, m.ID.Lo)
		}
		records = rest
	}
	for len(records) > 0 {
		b, rest, err := wire.ParseBatch(records)
		k.Require(err)
		k.Require(b.Verify())
		for m := range b.Messages() {
			add(m, m.Offset)
		}
		records = rest
	}
	return offsets
}

func TestScatteredDueMessagesShareTheirReads(t *testing.T) {
	const batches = 4
	for name, send := range producers {
		for _, kafka := range []bool{false, true} {
			t.Run(fmt.Sprint("from ", name, ", to Kafka: ", kafka), func(t *testing.T) {
				delayTest(t, func(k *queueRig) {
					due := k.scheduleScattered(send, batches)
					before := k.fileReads.Load()
					out := k.acquire(Acquire{Count: 500, Kafka: kafka, WholeBatches: kafka})
					if reads := k.fileReads.Load() - before; reads == 0 || reads > 4*batches {
						k.T.Errorf("%d messages in %d batches took %d reads", len(due), batches, reads)
					}
					if got := k.offsetsIn(out.Records, kafka); !slices.Equal(got, due) || int(out.Count) != len(due) {
						k.T.Errorf("the reply has %v, of which %d are locked; want %v", got, out.Count, due)
					}
				})
			})
		}
	}
}

func TestOnlyTheReadyMessagesOfABatchAreDecoded(t *testing.T) {
	for name, send := range producers {
		t.Run(name, func(t *testing.T) {
			delayTest(t, func(k *queueRig) {
				due := k.scheduleScattered(send, 1)
				a := localAcquisition{q: k.queue(), form: reader.AsStored, Delivery: share.Delivery{Limit: 500}}
				var next share.Span
				k.Require(a.q.update(func(d *share.Dispatcher) { next, _ = d.Next(&a.Delivery) }))
				var err error
				a.reader, err = a.q.part.newQueueReader(k.T.Context(), k.budget, store.ShortPoll)
				k.Require(err)
				defer a.reader.close()
				k.Require(a.reader.read(k.T.Context(), next, a.form, store.ShortPoll))
				k.Require(a.readSchedule(next.From))
				if len(a.Schedule.Times) != len(due) {
					k.T.Errorf("%d times were parsed for %d due messages", len(a.Schedule.Times), len(due))
				}
				if data := a.reader.batches[0].Data; record.IsPacked(data) {
					if left := recordbatch.Batch(data[record.HeaderSize:]).Count(); int(left) != len(due) {
						k.T.Errorf("the reply must decode %d records again for %d due messages", left, len(due))
					}
				}
			})
		})
	}
}

func TestReadPassesNoLargeMessages(t *testing.T) {
	delayTest(t, func(k *queueRig) {
		const messages, size, apart = 200, 32 << 10, 40
		for offset := range messages {
			delay := day
			if offset%apart == 0 {
				delay = 10 * time.Second
			}
			m := job("a", after(delay))
			m.Payload = make([]byte, size)
			k.send(m)
		}
		k.pass(time.Second)
		k.restart()
		k.queue()
		k.pass(10 * time.Second)
		before := k.bytesRead.Load()
		k.expect(9, "0 40 80 120 160")
		if read := k.bytesRead.Load() - before; read > messages*size/4 {
			k.T.Errorf("five messages of %d bytes took reads of %d", size, read)
		}
	})
}
