package wire

// ExportCatalog requests the streams, topics, consumer groups and users, including password hashes, in the form that a backup stores
// (9008). Reply: CatalogExport.
type ExportCatalog struct{}

// Code is CodeExportCatalog.
func (*ExportCatalog) Code() Code { return CodeExportCatalog }

// Append encodes the body.
func (*ExportCatalog) Append(dst []byte) []byte { return dst }

// Decode reads the body.
func (*ExportCatalog) Decode([]byte) error { return nil }

// CatalogExport is the reply to ExportCatalog. It is opaque to clients.
//
//	streams, topics, consumer groups and users, in the server's internal format
type CatalogExport struct {
	Catalog []byte
}

// Append encodes the payload.
func (e *CatalogExport) Append(dst []byte) []byte { return append(dst, e.Catalog...) }

// Decode reads the payload.
func (e *CatalogExport) Decode(src []byte) error {
	e.Catalog = append([]byte(nil), src...)
	return nil
}

// ExportMessages reads whole batches of a partition (9009). It starts with the batch that contains Offset, or with the oldest retained
// batch, and returns about MaxBytes, but at least one batch. Reply: PolledMessages.
//
//	stream u32, topic u32, partition u32, offset u64, max bytes u32, optional byte 1, optional flags u8
type ExportMessages struct {
	StreamID, TopicID, PartitionID uint32
	Offset                         uint64
	MaxBytes                       uint32
	// Packed requests Kafka's batches as they are stored, which RestoreMessages accepts, instead of converted to messages. Such a reply
	// needs PolledMessages.DecodeLoose. It is a trailing byte that older servers ignore.
	Packed bool
	// Gaps accepts gap records in place of transaction markers and aborted batches, and requires Packed. Without it, a partition that has
	// had a transaction is refused with ErrFeatureUnavailable. An export ends before the oldest open transaction.
	Gaps bool
	// Bounds requests no messages: the reply's Records are an encoded PartitionBounds. It requires Packed and cluster version 11.
	Bounds bool
	// Extent, with Bounds, also requests the PartitionBounds.ExtentEnd of Offset. Servers before 0.4 ignore it.
	Extent bool
}

// Flags in the second trailing byte of ExportMessages.
const (
	exportGaps   = 1
	exportBounds = 2
	exportExtent = 4
)

// Code is CodeExportMessages.
func (*ExportMessages) Code() Code { return CodeExportMessages }

// Append encodes the body.
func (e *ExportMessages) Append(dst []byte) []byte {
	dst = le.AppendUint32(le.AppendUint32(le.AppendUint32(dst, e.StreamID), e.TopicID), e.PartitionID)
	dst = le.AppendUint32(le.AppendUint64(dst, e.Offset), e.MaxBytes)
	if !e.Packed {
		return dst
	}
	var flags byte
	if e.Gaps {
		flags |= exportGaps
	}
	if e.Bounds {
		flags |= exportBounds
	}
	if e.Extent {
		flags |= exportExtent
	}
	if dst = append(dst, 1); flags != 0 {
		dst = append(dst, flags)
	}
	return dst
}

// Decode reads the body.
func (e *ExportMessages) Decode(src []byte) error {
	r := reader{b: src}
	*e = ExportMessages{StreamID: r.u32(), TopicID: r.u32(), PartitionID: r.u32(), Offset: r.u64(), MaxBytes: r.u32()}
	if e.Packed = r.left() > 0 && r.u8() == 1; e.Packed && r.left() > 0 {
		flags := r.u8()
		e.Gaps, e.Bounds, e.Extent = flags&exportGaps != 0, flags&exportBounds != 0, flags&exportExtent != 0
	}
	return r.err()
}

// PartitionBounds is the result of ExportMessages with Bounds.
//
//	start u64, stable u64, next u64, transactional u8, extent end u64 unless it is 0
type PartitionBounds struct {
	Start  uint64 // the log start
	Stable uint64 // the first offset of the oldest open transaction, or Next
	Next   uint64 // the offset that the next message will get
	// Transactional says that the partition has had a transaction or a gap, so not every offset is a visible message.
	Transactional bool
	// ExtentEnd is the offset after the messages that are lost together with the requested one: its batch, or its block or object in tiered
	// storage. 0 = unknown.
	ExtentEnd uint64
}

// Append encodes the bounds.
func (b *PartitionBounds) Append(dst []byte) []byte {
	dst = le.AppendUint64(le.AppendUint64(le.AppendUint64(dst, b.Start), b.Stable), b.Next)
	if dst = appendBool(dst, b.Transactional); b.ExtentEnd != 0 {
		dst = le.AppendUint64(dst, b.ExtentEnd)
	}
	return dst
}

// Decode reads the bounds.
func (b *PartitionBounds) Decode(src []byte) error {
	r := reader{b: src}
	*b = PartitionBounds{Start: r.u64(), Stable: r.u64(), Next: r.u64(), Transactional: r.u8() == 1}
	if r.left() > 0 {
		b.ExtentEnd = r.u64()
	}
	return r.err()
}

// RestoreUser restores a user from a backup (9010). Entry is the encoded metadata entry. The reply is empty.
//
//	a user of a CatalogExport
type RestoreUser struct {
	Entry []byte
}

// Code is CodeRestoreUser.
func (*RestoreUser) Code() Code { return CodeRestoreUser }

// Append encodes the body.
func (u *RestoreUser) Append(dst []byte) []byte { return append(dst, u.Entry...) }

// Decode reads the body.
func (u *RestoreUser) Decode(src []byte) error {
	u.Entry = append([]byte(nil), src...)
	return nil
}

// RestoreTopic restores a stream, or a topic with its consumer groups, from a backup (9011). Entry is the encoded metadata entry. The reply
// is empty.
//
//	a stream or topic of a CatalogExport
type RestoreTopic struct {
	Entry []byte
}

// Code is CodeRestoreTopic.
func (*RestoreTopic) Code() Code { return CodeRestoreTopic }

// Append encodes the body.
func (t *RestoreTopic) Append(dst []byte) []byte { return append(dst, t.Entry...) }

// Decode reads the body.
func (t *RestoreTopic) Decode(src []byte) error {
	t.Entry = append([]byte(nil), src...)
	return nil
}

// RestoreQueue restores a queue and its subscriptions from a backup (9056). Entry is the encoded metadata entry. Reply: Queues, with an
// empty list.
//
//	a queue of a CatalogExport
type RestoreQueue struct {
	Entry []byte
}

// Code is CodeRestoreQueue.
func (*RestoreQueue) Code() Code { return CodeRestoreQueue }

// Append encodes the body.
func (q *RestoreQueue) Append(dst []byte) []byte { return append(dst, q.Entry...) }

// Decode reads the body.
func (q *RestoreQueue) Decode(src []byte) error {
	q.Entry = append([]byte(nil), src...)
	return nil
}

// RestoredOffset is a consumer's committed offset in a partition, as stored in a backup.
//
//	kind u8, id u32, offset u64, name str32, and for a Kafka group metadata str32
type RestoredOffset struct {
	Kind   ConsumerKind `json:"kind"`
	ID     uint32       `json:"id"`             // for a named standalone consumer, XXH32 of the name
	Offset uint64       `json:"offset"`         // may be OffsetBeforeFirst
	Name   string       `json:"name,omitempty"` // of a standalone consumer, if known

	Metadata string `json:"metadata,omitempty"` // of the offset of a Kafka group; in a backup also a queue's progress, in base64
}

// RestoreMessages appends batches from a backup to a partition, with their original offsets and timestamps, and then commits consumer
// offsets (9012). It is idempotent: batches that the partition already has are skipped. It fails with ErrInvalidOffset if the partition has
// different messages at those offsets. Reply: MessagesRestored.
//
//	stream u32, topic u32, partition u32, count u32, (kind u8, consumer u32, offset u64, name str32)..., batches
type RestoreMessages struct {
	StreamID, TopicID, PartitionID uint32
	Offsets                        []RestoredOffset
	Records                        []byte // aliases the body that was decoded
}

// Code is CodeRestoreMessages.
func (*RestoreMessages) Code() Code { return CodeRestoreMessages }

// Append encodes the body.
func (m *RestoreMessages) Append(dst []byte) []byte {
	dst = le.AppendUint32(le.AppendUint32(le.AppendUint32(dst, m.StreamID), m.TopicID), m.PartitionID)
	dst = le.AppendUint32(dst, uint32(len(m.Offsets)))
	for _, o := range m.Offsets {
		dst = appendStr32(le.AppendUint64(le.AppendUint32(append(dst, byte(o.Kind)), o.ID), o.Offset), o.Name)
		if o.Kind == ConsumerKafkaGroup {
			dst = appendStr32(dst, o.Metadata)
		}
	}
	return append(dst, m.Records...)
}

// Decode reads the body.
func (m *RestoreMessages) Decode(src []byte) error {
	r := reader{b: src}
	*m = RestoreMessages{StreamID: r.u32(), TopicID: r.u32(), PartitionID: r.u32()}
	if n := r.count("offsets", 17); n > 0 {
		m.Offsets = make([]RestoredOffset, n)
		for i := range m.Offsets {
			m.Offsets[i] = RestoredOffset{Kind: ConsumerKind(r.u8()), ID: r.u32(), Offset: r.u64(), Name: r.str32("consumer name")}
			if o := &m.Offsets[i]; o.Kind == ConsumerKafkaGroup {
				o.Metadata = r.str32("offset metadata")
			}
		}
	}
	m.Records = r.rest()
	return r.err()
}

// MessagesRestored is the reply to RestoreMessages.
//
//	next offset of the partition u64
type MessagesRestored struct {
	Next uint64 // offset of the partition's next message
}

// Append encodes the payload.
func (m *MessagesRestored) Append(dst []byte) []byte { return le.AppendUint64(dst, m.Next) }

// Decode reads the payload.
func (m *MessagesRestored) Decode(src []byte) error {
	r := reader{b: src}
	m.Next = r.u64()
	return r.err()
}
