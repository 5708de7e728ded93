package wire

// ExportQueueProgress reads the unfinished messages of a queue in a partition, for a backup (9057). Reply: QueueProgressExport.
//
//	stream u32, topic u32, partition u32, queue str32, and optionally with timetable u8
type ExportQueueProgress struct {
	StreamID, TopicID, PartitionID uint32
	Queue                          string
	// WithTimetable asks for the format of release 0.7.0. The earlier one holds at most about 98,000 ranges of unfinished messages, so
	// with more scheduled ones than that, a restored queue also repeats finished and canceled ones.
	WithTimetable bool
}

// Code is CodeExportQueueProgress.
func (*ExportQueueProgress) Code() Code { return CodeExportQueueProgress }

// Append encodes the body.
func (q *ExportQueueProgress) Append(dst []byte) []byte {
	dst = appendStr32(le.AppendUint32(le.AppendUint32(le.AppendUint32(dst, q.StreamID), q.TopicID), q.PartitionID), q.Queue)
	if q.WithTimetable {
		dst = appendBool(dst, true)
	}
	return dst
}

// Decode reads the body.
func (q *ExportQueueProgress) Decode(src []byte) error {
	r := reader{b: src}
	*q = ExportQueueProgress{r.u32(), r.u32(), r.u32(), r.str32("queue name"), r.left() > 0 && r.bool()}
	return r.err()
}

// QueueProgressExport is the reply to ExportQueueProgress.
//
//	refusal, the progress in the server's internal format
type QueueProgressExport struct {
	Refusal  Refusal
	Progress []byte
}

// Append encodes the payload.
func (q *QueueProgressExport) Append(dst []byte) []byte {
	return append(q.Refusal.append(dst), q.Progress...)
}

// Decode reads the payload.
func (q *QueueProgressExport) Decode(src []byte) error {
	r := reader{b: src}
	*q = QueueProgressExport{r.refusal(), append([]byte(nil), r.rest()...)}
	return r.err()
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
func (q *RestoreQueueProgress) Append(dst []byte) []byte {
	return append((&ExportQueueProgress{q.StreamID, q.TopicID, q.PartitionID, q.Queue, false}).Append(dst), q.Progress...)
}

// Decode reads the body.
func (q *RestoreQueueProgress) Decode(src []byte) error {
	r := reader{b: src}
	*q = RestoreQueueProgress{r.u32(), r.u32(), r.u32(), r.str32("queue name"), append([]byte(nil), r.rest()...)}
	return r.err()
}
