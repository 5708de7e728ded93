package client

import (
	"context"
	"errors"
	"strings"

	"github.com/whippetmq/whippet/internal/protocol/kafkarecord"
	"github.com/whippetmq/whippet/wire"
)

// Tombstone returns the message that deletes a key, of 1 to 255 bytes, from a compacted topic. Kafka's consumers see a null value.
func Tombstone(key []byte) Message {
	return Message{Key: key, Payload: []byte{0}, Headers: wire.KeyHeaders(key, true)}
}

// IsTombstone reports whether the message deletes its [Received.Key] from a compacted topic. Its Payload has no meaning.
func (r Received) IsTombstone() bool { return kafkarecord.Decode(&r.MessageView).Tombstone() }

// compacts reports whether a topic with these options is compacted.
func compacts(options wire.Options) bool {
	policy, _ := options.Get(wire.OptCleanupPolicy)
	return strings.Contains(string(policy.Data), "compact")
}

// storesKeys reports whether keys are stored with messages: on request, and in a compacted topic.
func (p *Producer) storesKeys(ctx context.Context) (bool, error) {
	if p.cfg.storeKeys || p.isClosed() {
		return p.cfg.storeKeys, nil
	}
	info, err := p.topicInfo(ctx)
	return err == nil && info.compacted, err
}

// noticeCompaction has the topic read again if the error of a send shows that it has become compacted, so that later sends store keys.
func (p *Producer) noticeCompaction(err error) {
	if info := p.info.Load(); err != nil && info != nil && !info.compacted && errors.Is(err, wire.ErrInvalidKeyValueLength) {
		info.stale.Store(true)
	}
}

// topicInfo returns what is known of the topic, which it reads if necessary.
func (p *Producer) topicInfo(ctx context.Context) (*topicInfo, error) {
	if info := p.info.Load(); p.c.topics.current(info) {
		return info, nil
	}
	return p.refresh(ctx)
}
