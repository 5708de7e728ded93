package bench

import (
	"fmt"
	"math/rand/v2"
	"strings"
)

// Kinds of payloads.
const (
	// PayloadRepeated is the same random letters in every message.
	PayloadRepeated = "repeated"
	// PayloadJSON is distinct order events, which compress about as well as an application's.
	PayloadJSON = "json"
)

const (
	// minEventBytes fits the fields that every order event has.
	minEventBytes = 100
	// eventPoolBytes is the least total size of the events of a run.
	eventPoolBytes = 8 << 20
)

// payloads hands out payloads in turn. They are generated before the run, so that it measures no generator, and workers share them.
type payloads struct {
	all  [][]byte
	turn int
}

// newPayloads generates the payloads of a plan. There are enough events that no batch contains one twice.
func newPayloads(p *Plan) payloads {
	if p.Payload != PayloadJSON {
		return payloads{all: [][]byte{randomLetters(p.MessageBytes)}}
	}
	n := max(eventPoolBytes/p.MessageBytes, p.BatchMessages)
	if p.Messages > 0 {
		n = int(min(uint64(n), p.Messages))
	}
	random := rand.New(rand.NewPCG(1, 2)) // every run sends the same events
	all := make([][]byte, n)
	for i := range all {
		all[i] = orderEvent(random, i, p.MessageBytes)
	}
	return payloads{all: all}
}

// forWorker returns a copy for one goroutine, which starts at a random payload.
func (p payloads) forWorker() *payloads {
	p.turn = rand.IntN(len(p.all))
	return &p
}

func (p *payloads) next() []byte {
	if p.turn++; p.turn == len(p.all) {
		p.turn = 0
	}
	return p.all[p.turn]
}

func randomLetters(n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte('a' + rand.IntN(26))
	}
	return b
}

var (
	orderStatuses = strings.Fields("created paid shipped returned")
	itemVariants  = strings.Fields("red green blue black steel wooden small large")
	itemNames     = strings.Fields("chair table lamp shelf mug kettle towel rug")
	warehouses    = strings.Fields("berlin dublin lisbon oslo vienna warsaw")
	noteWords     = strings.Fields("please leave at the door call before delivery gift wrap fragile")
)

// orderEvent returns a JSON object of exactly size bytes: as many line items as fit, and a note that fills the rest.
func orderEvent(random *rand.Rand, number, size int) []byte {
	const note, end = `],"note":"`, `"}`
	pick := func(words []string) string { return words[random.IntN(len(words))] }
	event := fmt.Appendf(make([]byte, 0, size+200), `{"id":"%08x","user":%d,"time":%d,"status":"%s","items":[`,
		random.Uint32(), random.IntN(100_000), 1_790_000_000_000+int64(number)*7, pick(orderStatuses))
	for separator := ""; ; separator = "," {
		longer := fmt.Appendf(event, `%s{"sku":"SKU-%05d","name":"%s %s","quantity":%d,"price":%d.%02d,"warehouse":"%s"}`, separator,
			random.IntN(50_000), pick(itemVariants), pick(itemNames), 1+random.IntN(5), random.IntN(300), random.IntN(100), pick(warehouses))
		if len(longer)+len(note)+len(end) > size {
			break
		}
		event = longer
	}
	for event = append(event, note...); len(event) < size; {
		event = append(append(event, pick(noteWords)...), ' ')
	}
	return append(event[:size-len(end)], end...)
}
