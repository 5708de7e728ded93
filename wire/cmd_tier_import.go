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
func (t *ImportTarget) Append(dst []byte) []byte { return t.layout(encoder(dst)).out }

// Decode reads the payload.
func (t *ImportTarget) Decode(src []byte) error { return t.layout(decoder(t, src)).err() }

func (t *ImportTarget) layout(c *coder) *coder {
	c.str32(&t.Location, "location").str32(&t.Cluster, "cluster").u64(&t.Marker)
	return c.records(&t.Keys, "keys", func(id *string) { c.str32(id, "key id") })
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
func (q *ImportObjects) Append(dst []byte) []byte { return q.layout(encoder(dst)).out }

// Decode reads the body.
func (q *ImportObjects) Decode(src []byte) error { return q.layout(decoder(q, src)).err() }

func (q *ImportObjects) layout(c *coder) *coder {
	return c.u32(&q.StreamID, &q.TopicID, &q.PartitionID).rest(&q.Objects).detach(&q.Objects)
}
