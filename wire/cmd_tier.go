package wire

// ErrObjectStore means that the object store is not configured, is unreachable, or has refused a request. It occurs only in the [Refusal]
// of GetObjectStore, VerifyTier, ClaimObjectStore and GiveUpObject.
const ErrObjectStore ErrorCode = 9230

// GetObjectStore requests the status of the object store (9080). It needs the permission read_servers. Reply: ObjectStore.
//
//	optionally count unreferenced u8
type GetObjectStore struct {
	// CountUnreferenced lists the store, and sets ObjectStore.Unreferenced. Servers before 0.4 ignore it.
	CountUnreferenced bool
}

// Code is CodeGetObjectStore.
func (*GetObjectStore) Code() Code { return CodeGetObjectStore }

// Append encodes the body.
func (g *GetObjectStore) Append(dst []byte) []byte {
	if g.CountUnreferenced {
		dst = append(dst, 1)
	}
	return dst
}

// Decode reads the body.
func (g *GetObjectStore) Decode(src []byte) error {
	g.CountUnreferenced = len(src) > 0 && src[0] == 1
	return nil
}

// ObjectStore is the reply to GetObjectStore.
//
//	refusal, location and error str32, foreign claims, missing objects and last collection u64,
//	optionally unreferenced objects, bytes and partitions u64
type ObjectStore struct {
	Refusal Refusal
	ObjectStoreStatus
	// Unreferenced is nil unless it was requested.
	Unreferenced *UnreferencedObjects
}

// Append encodes the payload.
func (o *ObjectStore) Append(dst []byte) []byte {
	dst = appendU64s(appendTexts(o.Refusal.append(dst), o.Location, o.Error), o.ForeignClaims, o.MissingObjects, o.LastCollection)
	if u := o.Unreferenced; u != nil {
		dst = appendU64s(dst, u.Objects, u.Bytes, u.Partitions)
	}
	return dst
}

// Decode reads the payload.
func (o *ObjectStore) Decode(src []byte) error {
	r := reader{b: src}
	*o = ObjectStore{r.refusal(), ObjectStoreStatus{r.str32("location"), r.str32("error"), r.u64(), r.u64(), r.u64()}, nil}
	if r.left() > 0 {
		o.Unreferenced = &UnreferencedObjects{r.u64(), r.u64(), r.u64()}
	}
	return r.err()
}

// GetTieredTopics requests the tiered topics that the user may describe, without their partitions (9081). Reply: TieredTopics.
type GetTieredTopics struct{}

// Code is CodeGetTieredTopics.
func (*GetTieredTopics) Code() Code { return CodeGetTieredTopics }

// Append encodes the empty body.
func (*GetTieredTopics) Append(dst []byte) []byte { return dst }

// Decode ignores the body.
func (*GetTieredTopics) Decode([]byte) error { return nil }

// TieredTopics is the reply to GetTieredTopics.
//
//	topics: records
type TieredTopics struct{ Topics []TieredTopic }

// Append encodes the payload.
func (t *TieredTopics) Append(dst []byte) []byte {
	return appendRecords(dst, t.Topics, appendTieredTopic)
}

// Decode reads the payload.
func (t *TieredTopics) Decode(src []byte) error {
	r := reader{b: src}
	t.Topics = readRecords(&r, "topics", readTieredTopic)
	return r.err()
}

// GetTieredTopic requests one topic with its partitions, also if it is not tiered (9082). Reply: TieredTopic.
//
//	stream id, topic id
type GetTieredTopic struct{ Stream, Topic Identifier }

// Code is CodeGetTieredTopic.
func (*GetTieredTopic) Code() Code { return CodeGetTieredTopic }

// Append encodes the body.
func (g *GetTieredTopic) Append(dst []byte) []byte { return g.Topic.Append(g.Stream.Append(dst)) }

// Decode reads the body.
func (g *GetTieredTopic) Decode(src []byte) error {
	r := reader{b: src}
	*g = GetTieredTopic{r.ident("stream id"), r.ident("topic id")}
	return r.err()
}

// Append encodes the payload.
func (t *TieredTopic) Append(dst []byte) []byte { return appendTieredTopic(dst, t) }

// Decode reads the payload.
func (t *TieredTopic) Decode(src []byte) error {
	r := reader{b: src}
	*t = readTieredTopic(&r)
	return r.err()
}

// VerifyTier verifies a partition's objects from an offset on, for a few seconds (9083). It needs read_servers and the permission to poll
// the topic. Reply: VerifiedTier.
//
//	stream id, topic id, partition u32, from u64, deep u8
type VerifyTier struct {
	Stream, Topic Identifier
	Partition     uint32
	From          uint64
	// Deep reads whole objects instead of their footers.
	Deep bool
}

// Code is CodeVerifyTier.
func (*VerifyTier) Code() Code { return CodeVerifyTier }

// Append encodes the body.
func (v *VerifyTier) Append(dst []byte) []byte {
	return appendBool(le.AppendUint64(le.AppendUint32(v.Topic.Append(v.Stream.Append(dst)), v.Partition), v.From), v.Deep)
}

// Decode reads the body.
func (v *VerifyTier) Decode(src []byte) error {
	r := reader{b: src}
	*v = VerifyTier{r.ident("stream id"), r.ident("topic id"), r.u32(), r.u64(), r.bool()}
	return r.err()
}

// VerifiedTier is the reply to VerifyTier.
//
//	refusal, objects and bytes u64, problems: records of (object str32, start and end u64, cause str32, optionally local u8),
//	more u8, next u64
type VerifiedTier struct {
	Refusal Refusal
	TierVerification
}

// Append encodes the payload.
func (v *VerifiedTier) Append(dst []byte) []byte {
	dst = appendRecords(appendU64s(v.Refusal.append(dst), v.Objects, v.Bytes), v.Problems, func(dst []byte, p *ObjectProblem) []byte {
		if dst = appendStr32(appendU64s(appendStr32(dst, p.Object), p.Start, p.End), p.Cause); p.Local {
			dst = append(dst, 1)
		}
		return dst
	})
	return le.AppendUint64(appendBool(dst, v.More), v.Next)
}

// Decode reads the payload.
func (v *VerifiedTier) Decode(src []byte) error {
	r := reader{b: src}
	problem := func(r *reader) ObjectProblem {
		return ObjectProblem{r.str32("object name"), r.u64(), r.u64(), r.str32("cause"), r.left() > 0 && r.bool()}
	}
	*v = VerifiedTier{r.refusal(), TierVerification{r.u64(), r.u64(), readRecords(&r, "problems", problem), r.bool(), r.u64()}}
	return r.err()
}

// ClaimObjectStore removes the claims of other clusters, and replaces a lost marker (9084). It needs the permission manage_servers.
// Reply: ClaimedObjectStore.
//
//	allow empty u8
type ClaimObjectStore struct {
	// AllowEmpty accepts a location without any object of the cluster. That is more often an unmounted volume than a lost store.
	AllowEmpty bool
}

// Code is CodeClaimObjectStore.
func (*ClaimObjectStore) Code() Code { return CodeClaimObjectStore }

// Append encodes the body.
func (q *ClaimObjectStore) Append(dst []byte) []byte { return appendBool(dst, q.AllowEmpty) }

// Decode decodes the body.
func (q *ClaimObjectStore) Decode(b []byte) error {
	r := reader{b: b}
	q.AllowEmpty = r.bool()
	return r.err()
}

// ClaimedObjectStore is the reply to ClaimObjectStore.
//
//	refusal, removed claims u64
type ClaimedObjectStore struct {
	Refusal Refusal
	Removed uint64
}

// Append encodes the payload.
func (c *ClaimedObjectStore) Append(dst []byte) []byte {
	return le.AppendUint64(c.Refusal.append(dst), c.Removed)
}

// Decode reads the payload.
func (c *ClaimedObjectStore) Decode(src []byte) error {
	r := reader{b: src}
	*c = ClaimedObjectStore{r.refusal(), r.u64()}
	return r.err()
}

// GiveUpObject turns the offsets of a missing or corrupt object into a gap that consumers skip (9085). It needs manage_servers and the
// permission to delete the topic. Reply: GivenUpObject.
//
//	stream id, topic id, partition u32, object str32, force u8
type GiveUpObject struct {
	Stream, Topic Identifier
	Partition     uint32
	// Object is that of an ObjectProblem.
	Object string
	// Force proceeds although a replica is unreachable, or has not deleted the offloaded segment yet.
	Force bool
}

// Code is CodeGiveUpObject.
func (*GiveUpObject) Code() Code { return CodeGiveUpObject }

// Append encodes the body.
func (q *GiveUpObject) Append(dst []byte) []byte {
	return appendBool(appendStr32(le.AppendUint32(q.Topic.Append(q.Stream.Append(dst)), q.Partition), q.Object), q.Force)
}

// Decode reads the body.
func (q *GiveUpObject) Decode(src []byte) error {
	r := reader{b: src}
	*q = GiveUpObject{r.ident("stream id"), r.ident("topic id"), r.u32(), r.str32("object name"), r.bool()}
	return r.err()
}

// GivenUpObject is the reply to GiveUpObject.
//
//	refusal
type GivenUpObject struct{ Refusal Refusal }

// Append encodes the payload.
func (g *GivenUpObject) Append(dst []byte) []byte { return g.Refusal.append(dst) }

// Decode reads the payload.
func (g *GivenUpObject) Decode(src []byte) error {
	r := reader{b: src}
	g.Refusal = r.refusal()
	return r.err()
}
