package deadletter

import (
	"slices"
	"testing"

	"github.com/whippetmq/whippet/wire"
)

var origin = Origin{Stream: "s", Topic: "t", Partition: 1, Offset: 7, TopicID: TopicID{2, 3, 4}, Partitions: 5}

func TestStripKeepsOnlyTheHeadersOfTheMessage(t *testing.T) {
	got := Strip(append(origin.Headers(1, "bad"), Text("__dlq.errors.group", "q"), Text("own", "x")))
	if len(got) != 1 || string(got[0].Key.Data) != "own" {
		t.Fatal(got)
	}
}

func TestOriginIgnoresTheIDOfAnEarlierDeadLetter(t *testing.T) {
	first, second := origin.Headers(1, ""), Origin{Stream: "s", Topic: "dead"}
	if got, ok := OriginOf(first); !ok || got != origin || string(valueOf(first, "dead-letter-topic-id").Data) != "2/3/4" {
		t.Errorf("got %+v from %v", got, first)
	}
	if got, ok := OriginOf(slices.Concat(first[6:], second.Headers(1, ""))); !ok || got != second {
		t.Errorf("got %+v, want %+v", got, second)
	}
}

func TestReferenceTellsRecordsAtOneOffsetApart(t *testing.T) {
	record := func(payload string, time uint64) *wire.MessageView {
		return &wire.MessageView{ID: wire.U128{Hi: 2, Lo: 7}, OriginTimestamp: time, Payload: []byte(payload)}
	}
	reference := Reference(record("job 1", 1000))
	withoutChecksum := reference[:1]
	for name, c := range map[string]struct {
		headers wire.Headers
		found   *wire.MessageView
		want    bool
	}{
		"the same":            {reference, record("job 1", 1000), true},
		"another payload":     {reference, record("job 2", 1000), false},
		"older, the same":     {withoutChecksum, record("job 1", 1000), true},
		"older, another size": {withoutChecksum, record("job 10", 1000), false},
		"older, another time": {withoutChecksum, record("job 2", 2000), false},
	} {
		letter := record("omitted", 1000)
		letter.HeadersBytes = c.headers.Append(nil)
		if got := origin.RefersTo(letter, c.found); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
