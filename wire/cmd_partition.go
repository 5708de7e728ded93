package wire

// Limits of streams, topics and partitions.
const (
	MaxPartitionsPerRequest = 1000
	MaxStreams              = 1 << 20
	MaxTopicsPerStream      = 1 << 12
	MaxPartitionsPerTopic   = 1_000_000
)

// MetadataGroup is the packed ID of the metadata group.
const MetadataGroup uint64 = 1 << 63

// PackPartition returns the packed ID of a partition: stream << 32 | topic << 20 | partition.
func PackPartition(stream, topic, partition uint32) uint64 {
	return uint64(stream)<<32 | uint64(topic)<<20 | uint64(partition)
}

// UnpackPartition splits a packed ID into its parts.
func UnpackPartition(g uint64) (stream, topic, partition uint32) {
	return uint32(g >> 32), uint32(g >> 20 & 0xfff), uint32(g & 0xfffff)
}

// CreatePartitions adds partitions to a topic (402). Reply: Empty.
type CreatePartitions struct {
	Stream, Topic   Identifier
	PartitionsCount uint32 // 1..1000
}

// Code is CodeCreatePartitions.
func (*CreatePartitions) Code() Code { return CodeCreatePartitions }

// Append encodes the body.
func (q *CreatePartitions) Append(dst []byte) []byte { return q.layout(encoder(dst)).out }

// Decode reads the body.
func (q *CreatePartitions) Decode(src []byte) error { return q.layout(decoder(q, src)).err() }

func (q *CreatePartitions) layout(c *coder) *coder {
	return c.topicRef(&q.Stream, &q.Topic).u32(&q.PartitionsCount)
}

// DeletePartitions deletes the partitions with the highest ids (403). Reply: Empty.
type DeletePartitions struct {
	Stream, Topic   Identifier
	PartitionsCount uint32 // 1..1000
}

// Code is CodeDeletePartitions.
func (*DeletePartitions) Code() Code { return CodeDeletePartitions }

// Append encodes the body.
func (c *DeletePartitions) Append(dst []byte) []byte { return (*CreatePartitions)(c).Append(dst) }

// Decode reads the body.
func (c *DeletePartitions) Decode(src []byte) error { return (*CreatePartitions)(c).Decode(src) }

// DeleteSegments deletes the oldest sealed segments of a partition (503). Reply: Empty; the reply of a Whippet server carries
// OpTruncatePartition.
type DeleteSegments struct {
	Stream, Topic Identifier
	PartitionID   uint32
	SegmentsCount uint32
}

// Code is CodeDeleteSegments.
func (*DeleteSegments) Code() Code { return CodeDeleteSegments }

// Append encodes the body.
func (q *DeleteSegments) Append(dst []byte) []byte { return q.layout(encoder(dst)).out }

// Decode reads the body.
func (q *DeleteSegments) Decode(src []byte) error { return q.layout(decoder(q, src)).err() }

func (q *DeleteSegments) layout(c *coder) *coder {
	return c.topicRef(&q.Stream, &q.Topic).u32(&q.PartitionID, &q.SegmentsCount)
}
