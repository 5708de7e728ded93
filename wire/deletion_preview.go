package wire

// Preview asks a dry run of [ConfigureKafkaTopic] what the change would delete. The request's Options are then those of an [UpdateTopic]
// that precedes its Configs.
//
//	mirror u8, queue str32
type Preview struct {
	// Mirror means that the Configs are new overrides of the topic's mirror.
	Mirror bool
	// Queue, if set, names the queue on the topic to which the Configs belong.
	Queue string
}

// Deletion says which of a topic's stored records a change would delete. It is zero if the change lowers no limit. Aborted records and
// transaction markers count as records.
//
//	stored, records, bytes and later u64, emptied and unknown u32, compacts u8
type Deletion struct {
	// Stored is the number of records before the change.
	Stored uint64
	// Records and Bytes are deleted at once.
	Records, Bytes uint64
	// Later counts further records beyond the limits. They stay until their whole segment is due, and no consumer or transaction holds it.
	Later uint64
	// Emptied counts the partitions in which a size limit leaves no record.
	Emptied uint32
	// Unknown counts the partitions that did not report. If there are any, the other numbers are lower bounds.
	Unknown uint32
	// Compacts means that compaction begins, or deletes sooner. What it deletes is not counted.
	Compacts bool
}
