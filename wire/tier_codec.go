package wire

// appendTierUsage encodes:
//
//	local bytes, remote bytes, objects, pending bytes and pending age u64
func appendTierUsage(dst []byte, u TierUsage) []byte {
	return appendU64s(dst, u.LocalBytes, u.RemoteBytes, u.Objects, u.PendingBytes, u.PendingAge)
}

func readTierUsage(r *reader) TierUsage {
	return TierUsage{r.u64(), r.u64(), r.u64(), r.u64(), r.u64()}
}

// appendTieredTopic encodes:
//
//	stream id and topic id u32, stream, topic and Kafka name str32, enabled and paused u8, partitions and unavailable ones u32, usage,
//	error str32, partitions: records of (id u32, known u8, start, local start, uploaded end and end u64, usage, error str32)
func appendTieredTopic(dst []byte, t *TieredTopic) []byte {
	dst = appendTexts(le.AppendUint32(le.AppendUint32(dst, t.StreamID), t.TopicID), t.Stream, t.Topic, t.KafkaName)
	dst = le.AppendUint32(le.AppendUint32(appendBool(appendBool(dst, t.Enabled), t.Paused), t.PartitionsCount), t.Unavailable)
	dst = appendStr32(appendTierUsage(dst, t.TierUsage), t.Error)
	return appendRecords(dst, t.Partitions, func(dst []byte, p *TieredPartition) []byte {
		dst = appendU64s(appendBool(le.AppendUint32(dst, p.ID), p.Known), p.Start, p.LocalStart, p.UploadedEnd, p.End)
		return appendStr32(appendTierUsage(dst, p.TierUsage), p.Error)
	})
}

func readTieredTopic(r *reader) TieredTopic {
	return TieredTopic{
		StreamID: r.u32(), TopicID: r.u32(), Stream: r.str32("stream name"), Topic: r.str32("topic name"), KafkaName: r.str32("Kafka name"),
		Enabled: r.bool(), Paused: r.bool(), PartitionsCount: r.u32(), Unavailable: r.u32(), TierUsage: readTierUsage(r), Error: r.str32("error"),
		Partitions: readRecords(r, "partitions", func(r *reader) TieredPartition {
			return TieredPartition{r.u32(), r.bool(), r.u64(), r.u64(), r.u64(), r.u64(), readTierUsage(r), r.str32("error")}
		}),
	}
}

func appendU64s(dst []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		dst = le.AppendUint64(dst, n)
	}
	return dst
}
