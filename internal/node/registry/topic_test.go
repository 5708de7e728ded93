package registry

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/schemas"
)

// A restore or a rebuild keeps the creation time, which another cluster's clock has given.
func TestOnlyATopicThatWasJustCreatedCountsAsComplete(t *testing.T) {
	now := time.Date(2027, time.January, 1, 0, 0, 0, 0, time.UTC)
	for age, mayHaveLost := range map[time.Duration]bool{time.Second: false, -time.Second: false, time.Hour: true, -time.Hour: true} {
		topic := &metadata.Topic{CreatedAt: uint64(now.Add(-age).UnixMicro())}
		v := view{State: schemas.New(), catalog: new(metadata.Catalog), topic: topic, started: now.Add(-24 * time.Hour)}
		if got := v.log(now).MayHaveLost; got != mayHaveLost {
			t.Errorf("a topic that is %v old may have lost ids: %t", age, got)
		}
	}
}
