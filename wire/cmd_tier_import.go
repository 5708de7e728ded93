package wire

// GetImportTarget asks where objects must be copied for ImportObjects (9088). It needs the permissions of a backup. Reply: ImportTarget.
type GetImportTarget struct{}

// Code is CodeGetImportTarget.
func (*GetImportTarget) Code() Code { return CodeGetImportTarget }

// Append encodes the empty body.
func (*GetImportTarget) Append(dst []byte) []byte { return dst }

// Decode ignores the body.
func (*GetImportTarget) Decode([]byte) error { return nil }

// ImportTarget is the reply to GetImportTarget.
//
//	location and cluster str32, marker u64, keys: records of str32
type ImportTarget struct {
	Location string   // of the node's object store; empty = it has none
	Cluster  string   // the cluster's prefix there, in hexadecimal
	Marker   uint64   // the id of its marker; 0 until a topic is tiered
	Keys     []string // the ids of the node's encryption keys
}

// Append encodes the payload.
func (t *ImportTarget) Append(dst []byte) []byte {
	dst = le.AppendUint64(appendTexts(dst, t.Location, t.Cluster), t.Marker)
	return appendRecords(dst, t.Keys, func(dst []byte, id *string) []byte { return appendStr32(dst, *id) })
}

// Decode reads the payload.
func (t *ImportTarget) Decode(src []byte) error {
	r := reader{b: src}
	key := func(r *reader) string { return r.str32("key id") }
	*t = ImportTarget{r.str32("location"), r.str32("cluster"), r.u64(), readRecords(&r, "keys", key)}
	return r.err()
}

// ImportObjects puts copied objects before the first offset of a restored partition (9089). It needs the permissions of RestoreMessages,
// and fails with ErrInvalidOffset if the partition does not continue them. The reply is empty.
//
//	stream u32, topic u32, partition u32, the list of objects in the server's internal format
type ImportObjects struct {
	StreamID, TopicID, PartitionID uint32
	Objects                        []byte
}

// Code is CodeImportObjects.
func (*ImportObjects) Code() Code { return CodeImportObjects }

// Append encodes the body.
func (q *ImportObjects) Append(dst []byte) []byte {
	return append(le.AppendUint32(le.AppendUint32(le.AppendUint32(dst, q.StreamID), q.TopicID), q.PartitionID), q.Objects...)
}

// Decode reads the body.
func (q *ImportObjects) Decode(src []byte) error {
	r := reader{b: src}
	*q = ImportObjects{r.u32(), r.u32(), r.u32(), append([]byte(nil), r.rest()...)}
	return r.err()
}
