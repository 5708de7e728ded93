package kafka

import (
	"fmt"
	"math"
	"slices"
	"testing"
)

func TestDecodeAcknowledgements(t *testing.T) {
	batch := func(first, last int64, types ...int8) ackBatch {
		return ackBatch{FirstOffset: first, LastOffset: last, AcknowledgeTypes: types}
	}
	acks, err := decodeAcknowledgements([]ackBatch{batch(0, 9, 2), batch(10, 15, 1, 0, 1, 3, 4, 4), batch(20, 20, 0)}, true)
	got := ""
	for _, a := range acks {
		got += fmt.Sprintf("%v %d+%d, ", a.Kind, a.Receipt.Offset, a.Count)
	}
	if want := "release 0+10, accept 10+3, reject 13+1, renew 14+2, accept 20+1, "; got != want || err != nil {
		t.Errorf("got %q and error %v, want %q", got, err, want)
	}
	for name, batches := range map[string][]ackBatch{
		"negative offset": {batch(-1, 0, 1)},
		"reversed":        {batch(1, 0, 1)},
		"overlapping":     {batch(0, 1, 1), batch(1, 2, 1)},
		"all offsets":     {batch(0, math.MaxInt64, 1)},
		"no type":         {batch(0, 0)},
		"too few types":   {batch(0, 2, 1, 1)},
		"unknown type":    {batch(0, 1, 1, 5)},
		"negative type":   {batch(0, 0, -1)},
		"renewal":         {batch(0, 0, 4)},
		"too many runs":   {batch(1, 2*maxAckRuns, slices.Repeat([]int8{1, 2}, maxAckRuns)...)},
	} {
		if _, err := decodeAcknowledgements(batches, false); codeOf(err) != codeInvalidRequest {
			t.Errorf("%s: %v", name, err)
		}
	}
}
