package metadata

import (
	"testing"

	"github.com/whippetmq/whippet/wire"
)

// A restore sets the limit last, and retention must notice that.
func TestPartitionSizeLimitIsPartOfStorage(t *testing.T) {
	var unlimited, limited Topic
	limited.Kafka.Settings = wire.Options{{Key: KafkaRetentionBytes, Value: wire.StringValue("5")}}
	if limited.SameStorage(&unlimited) || !limited.SameStorage(&limited) {
		t.Error("SameStorage ignores retention.bytes")
	}
}
