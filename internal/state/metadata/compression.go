package metadata

import (
	"github.com/whippetmq/whippet/internal/protocol/compressed"
	"github.com/whippetmq/whippet/wire"
)

// The value of [wire.OptCompressionType] that turns compression off: as it is stored, and as Kafka clients know it.
const (
	NoCompression      = "none"
	KafkaNoCompression = "producer"
)

// Codec returns the codec that the settings name.
func (k *KafkaTopic) Codec() compressed.Codec {
	name, set := k.Setting(wire.OptCompressionType)
	if !set {
		return compressed.None
	}
	codec, _ := compressed.ParseCodec(name) // settings are checked before they are stored
	return codec
}

// SendCodec returns the codec with which the server compresses the plain batches of a topic of the catalog.
func (t *Topic) SendCodec() compressed.Codec { return t.send.codec }

// sendSettings are the settings that every send needs, parsed when a topic enters the catalog.
type sendSettings struct {
	compacted bool
	codec     compressed.Codec
}

// cacheSendSettings does not write to a topic that is published already, since its settings are unchanged.
func (t *Topic) cacheSendSettings() {
	if parsed := (sendSettings{t.Kafka.Compacted(), t.Kafka.Codec()}); parsed != t.send {
		t.send = parsed
	}
}
