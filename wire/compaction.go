package wire

// OptCleanupPolicy is the topic option that turns log compaction on: "delete", "compact" or "compact,delete". Whippet servers only.
const OptCleanupPolicy = "cleanup.policy"

// KeyHeaders returns the headers that store a key of 1 to 255 bytes with a message, as a compacted topic requires. The payload of a
// tombstone must be one zero byte.
func KeyHeaders(key []byte, tombstone bool) Headers {
	headers := Headers{Header("kafka.v", Uint8Value(1)), Header("kafka.key", RawValue(key))}
	if tombstone {
		headers = append(headers, Header("kafka.value", StringValue("null")))
	}
	return headers
}
