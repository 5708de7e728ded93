package http

import (
	"encoding/json"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/testalloc"
)

func TestCleanBodyIsDecodedOnce(t *testing.T) {
	text := []byte(`{"partition_id": 1, "key": "YW5u", "value": "aG9tZQ=="}`)
	once := testalloc.PerRun(t, 100, func() {
		err := json.Unmarshal(text, new(recordBody))
		if err != nil {
			t.Fatal(err)
		}
	})
	c := new(call)
	got := testalloc.PerRun(t, 100, func() { c.decode(text, new(recordBody)) })
	if c.err != nil || got > once+1 {
		t.Errorf("%v allocations, and one pass takes %v: %v", got, once, c.err)
	}
}
