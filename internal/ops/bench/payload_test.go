package bench

import (
	"encoding/json"
	"testing"
)

func TestEventsAreDistinctJSONOfTheExactSize(t *testing.T) {
	t.Parallel()
	for _, size := range []int{minEventBytes, 199, 1000} {
		bodies := newPayloads(&Plan{Payload: PayloadJSON, MessageBytes: size, BatchMessages: 100, Messages: 100}).forWorker()
		seen := map[string]bool{}
		for range 100 {
			event := bodies.next()
			if len(event) != size || !json.Valid(event) || seen[string(event)] {
				t.Fatalf("size %d: got %d bytes, seen before: %v: %s", size, len(event), seen[string(event)], event)
			}
			seen[string(event)] = true
		}
	}
}
