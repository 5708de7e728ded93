package metadata

import "github.com/whippetmq/whippet/wire"

// OptKafkaName is the topic option that pins a topic's Kafka name, so that it no longer follows the names of the topic and its stream.
const OptKafkaName = "kafka_name"

func parseKafkaName(v wire.Value) (wire.Value, error) {
	if name := textOf(v); ValidKafkaName(name) {
		return wire.StringValue(name), nil
	}
	return wire.Value{}, refuseOption(wire.ErrInvalidOptionValue, OptKafkaName)
}

// pinnedKafkaName returns the name that a topic's options pin, or "".
func pinnedKafkaName(explicit wire.Options) string {
	value, _ := explicit.Get(OptKafkaName)
	return textOf(value)
}

// updateKafkaName gives a new or changed topic of s, which is not published yet, its Kafka name. A pinned name must be free.
func (c *change) updateKafkaName(s *Stream, t *Topic, renamed bool) wire.ErrorCode {
	switch pinned := pinnedKafkaName(t.Explicit); {
	case pinned == "" && renamed:
		name := NaturalKafkaName(s.Name, t.Name)
		if !c.mayTakeKafkaName(s, name) {
			return wire.ErrUnauthorized
		}
		c.assignKafkaName(t, name)
	case pinned == "", pinned == t.Kafka.Name:
	case !c.mayTakeKafkaName(s, pinned):
		return wire.ErrUnauthorized
	case c.catalog.kafkaNames.get(pinned) != nil:
		return wire.ErrTopicNameAlreadyExists
	default:
		c.assignKafkaName(t, pinned)
	}
	return 0
}
