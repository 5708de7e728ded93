package main

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// workload is a kind of record.
type workload struct {
	name   string
	size   int
	codec  kgo.CompressionCodec
	values [][]byte // sent in rotation
}

func workloads() (all []*workload) {
	for _, size := range []int{100, 1000} {
		name, values := map[int]string{100: "100b", 1000: "1kb"}[size], jsonEvents(size)
		all = append(all, &workload{name, size, kgo.NoCompression(), values}, &workload{name + "-zstd", size, kgo.ZstdCompression(), values})
	}
	return all
}

// jsonEvents returns distinct order events of exactly size bytes. They total 8 MB, so that no batch contains a repetition.
func jsonEvents(size int) [][]byte {
	random := rand.New(rand.NewPCG(1, 2))
	pick := func(words string) string {
		list := strings.Fields(words)
		return list[random.IntN(len(list))]
	}
	events := make([][]byte, 8_000_000/size)
	for i := range events {
		const end = `],"note":"`
		event := fmt.Appendf(make([]byte, 0, size), `{"id":"%08x","user":%d,"time":%d,"status":%q,"items":[`,
			random.Uint32(), random.IntN(100_000), 1_790_000_000_000+int64(i)*7, pick("created paid shipped returned"))
		for separator := ""; ; separator = "," {
			item := fmt.Sprintf(`%s{"sku":"SKU-%05d","name":"%s %s","quantity":%d,"price":%d.%02d,"warehouse":%q}`, separator,
				random.IntN(50_000), pick("red green blue black steel wooden small large"), pick("chair table lamp shelf mug kettle towel rug"),
				1+random.IntN(5), random.IntN(300), random.IntN(100), pick("berlin dublin lisbon oslo vienna warsaw"))
			if len(event)+len(item)+len(end)+2 > size {
				break
			}
			event = append(event, item...)
		}
		for event = append(event, end...); len(event) < size; {
			event = append(event, pick("please leave at the door call before delivery gift wrap fragile")+" "...)
		}
		events[i] = append(event[:size-2], `"}`...)
	}
	return events
}

// tally summarizes records regardless of their order, so that what was read can be compared with what was sent.
type tally struct {
	records int
	sum     uint64 // of each event's id and length
}

func (t *tally) merge(other tally) { t.records, t.sum = t.records+other.records, t.sum+other.sum }

// idAt is the position of an event's id, which has eight bytes.
const idAt = len(`{"id":"`)

func (t *tally) add(value []byte) {
	t.records++
	if t.sum += uint64(len(value)); len(value) >= idAt+8 {
		t.sum += binary.LittleEndian.Uint64(value[idAt:])
	}
}
