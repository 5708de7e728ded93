package wire

// ExportQueueProgress reads the unfinished messages of a queue in a partition, for a backup (9057). Reply: QueueProgressExport.
//
//	stream u32, topic u32, partition u32, queue str32, and optionally with timetable u8
type ExportQueueProgress struct {
	StreamID, TopicID, PartitionID uint32
	Queue                          string
	// WithTimetable must be set for a node of release 0.7.0, which otherwise omits the timetable of scheduled messages.
	WithTimetable bool
}

// Code is CodeExportQueueProgress.
func (*ExportQueueProgress) Code() Code { return CodeExportQueueProgress }

// Append encodes the body.
func (q *ExportQueueProgress) Append(dst []byte) []byte { return q.layout(encoder(dst)).out }

// Decode reads the body.
func (q *ExportQueueProgress) Decode(src []byte) error { return q.layout(decoder(q, src)).err() }

func (q *ExportQueueProgress) layout(c *coder) *coder {
	return c.u32(&q.StreamID, &q.TopicID, &q.PartitionID).str32(&q.Queue, "queue name").trailingBool(&q.WithTimetable)
}

// QueueProgressExport is the reply to ExportQueueProgress.
//
//	refusal, the progress in the server's internal format
type QueueProgressExport struct {
	Refusal  Refusal
	Progress []byte
}

// Append encodes the payload.
func (q *QueueProgressExport) Append(dst []byte) []byte { return q.layout(encoder(dst)).out }

// Decode reads the payload.
func (q *QueueProgressExport) Decode(src []byte) error { return q.layout(decoder(q, src)).err() }

func (q *QueueProgressExport) layout(c *coder) *coder {
	return c.refusal(&q.Refusal).rest(&q.Progress).detach(&q.Progress)
}

// RestoreQueueProgress replaces the progress of a queue in a partition whose messages have been restored (9058). Reply: Queues, with an
// empty list.
//
//	stream u32, topic u32, partition u32, queue str32, the progress of a QueueProgressExport
type RestoreQueueProgress struct {
	StreamID, TopicID, PartitionID uint32
	Queue                          string
	Progress                       []byte
}

// Code is CodeRestoreQueueProgress.
func (*RestoreQueueProgress) Code() Code { return CodeRestoreQueueProgress }

// Append encodes the body.
func (q *RestoreQueueProgress) Append(dst []byte) []byte { return q.layout(encoder(dst)).out }

// Decode reads the body.
func (q *RestoreQueueProgress) Decode(src []byte) error { return q.layout(decoder(q, src)).err() }

func (q *RestoreQueueProgress) layout(c *coder) *coder {
	return c.u32(&q.StreamID, &q.TopicID, &q.PartitionID).str32(&q.Queue, "queue name").rest(&q.Progress).detach(&q.Progress)
}
