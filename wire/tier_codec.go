package wire

// tierUsage is:
//
//	local bytes, remote bytes, objects, pending bytes and pending age u64
func (c *coder) tierUsage(u *TierUsage) *coder {
	return c.u64(&u.LocalBytes, &u.RemoteBytes, &u.Objects, &u.PendingBytes, &u.PendingAge)
}

// layout is:
//
//	stream id and topic id u32, stream, topic and Kafka name str32, enabled and paused u8, partitions and unavailable ones u32, usage,
//	error str32, partitions: records of (id u32, known u8, start, local start, uploaded end and end u64, usage, error str32)
func (t *TieredTopic) layout(c *coder) *coder {
	c.u32(&t.StreamID, &t.TopicID).str32(&t.Stream, "stream name").str32(&t.Topic, "topic name").str32(&t.KafkaName, "Kafka name")
	c.bool(&t.Enabled, &t.Paused).u32(&t.PartitionsCount, &t.Unavailable).tierUsage(&t.TierUsage).str32(&t.Error, "error")
	return c.records(&t.Partitions, "partitions", func(p *TieredPartition) {
		c.u32(&p.ID).bool(&p.Known).u64(&p.Start, &p.LocalStart, &p.UploadedEnd, &p.End).tierUsage(&p.TierUsage).str32(&p.Error, "error")
	})
}
