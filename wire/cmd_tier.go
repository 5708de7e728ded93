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
func (g *GetObjectStore) Append(dst []byte) []byte { return g.layout(encoder(dst)).out }

// Decode reads the body.
func (g *GetObjectStore) Decode(src []byte) error { return g.layout(decoder(g, src)).err() }

func (g *GetObjectStore) layout(c *coder) *coder {
	if c.optional(g.CountUnreferenced) {
		c.strictBool(&g.CountUnreferenced)
	}
	return c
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
func (o *ObjectStore) Append(dst []byte) []byte { return o.layout(encoder(dst)).out }

// Decode reads the payload.
func (o *ObjectStore) Decode(src []byte) error { return o.layout(decoder(o, src)).err() }

func (o *ObjectStore) layout(c *coder) *coder {
	c.refusal(&o.Refusal).str32(&o.Location, "location").str32(&o.Error, "error").u64(&o.ForeignClaims, &o.MissingObjects, &o.LastCollection)
	if c.trailing(&o.Unreferenced) {
		c.u64(&o.Unreferenced.Objects, &o.Unreferenced.Bytes, &o.Unreferenced.Partitions)
	}
	return c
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
func (t *TieredTopics) Append(dst []byte) []byte { return t.layout(encoder(dst)).out }

// Decode reads the payload.
func (t *TieredTopics) Decode(src []byte) error { return t.layout(decoder(t, src)).err() }

func (t *TieredTopics) layout(c *coder) *coder {
	return c.records(&t.Topics, "topics", func(e *TieredTopic) { e.layout(c) })
}

// GetTieredTopic requests one topic with its partitions, also if it is not tiered (9082). Reply: TieredTopic.
//
//	stream id, topic id
type GetTieredTopic struct{ Stream, Topic Identifier }

// Code is CodeGetTieredTopic.
func (*GetTieredTopic) Code() Code { return CodeGetTieredTopic }

// Append encodes the body.
func (g *GetTieredTopic) Append(dst []byte) []byte { return (*GetTopic)(g).Append(dst) }

// Decode reads the body.
func (g *GetTieredTopic) Decode(src []byte) error { return (*GetTopic)(g).Decode(src) }

// Append encodes the payload.
func (t *TieredTopic) Append(dst []byte) []byte { return t.layout(encoder(dst)).out }

// Decode reads the payload.
func (t *TieredTopic) Decode(src []byte) error { return t.layout(decoder(t, src)).err() }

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
func (v *VerifyTier) Append(dst []byte) []byte { return v.layout(encoder(dst)).out }

// Decode reads the body.
func (v *VerifyTier) Decode(src []byte) error { return v.layout(decoder(v, src)).err() }

func (v *VerifyTier) layout(c *coder) *coder {
	return c.topicRef(&v.Stream, &v.Topic).u32(&v.Partition).u64(&v.From).bool(&v.Deep)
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
func (v *VerifiedTier) Append(dst []byte) []byte { return v.layout(encoder(dst)).out }

// Decode reads the payload.
func (v *VerifiedTier) Decode(src []byte) error { return v.layout(decoder(v, src)).err() }

func (v *VerifiedTier) layout(c *coder) *coder {
	return c.refusal(&v.Refusal).u64(&v.Objects, &v.Bytes).records(&v.Problems, "problems", func(p *ObjectProblem) {
		c.str32(&p.Object, "object name").u64(&p.Start, &p.End).str32(&p.Cause, "cause").trailingBool(&p.Local)
	}).bool(&v.More).u64(&v.Next)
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
func (q *ClaimObjectStore) Append(dst []byte) []byte { return q.layout(encoder(dst)).out }

// Decode decodes the body.
func (q *ClaimObjectStore) Decode(src []byte) error { return q.layout(decoder(q, src)).err() }

func (q *ClaimObjectStore) layout(c *coder) *coder { return c.bool(&q.AllowEmpty) }

// ClaimedObjectStore is the reply to ClaimObjectStore.
//
//	refusal, removed claims u64
type ClaimedObjectStore struct {
	Refusal Refusal
	Removed uint64
}

// Append encodes the payload.
func (p *ClaimedObjectStore) Append(dst []byte) []byte { return p.layout(encoder(dst)).out }

// Decode reads the payload.
func (p *ClaimedObjectStore) Decode(src []byte) error { return p.layout(decoder(p, src)).err() }

func (p *ClaimedObjectStore) layout(c *coder) *coder { return c.refusal(&p.Refusal).u64(&p.Removed) }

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
func (q *GiveUpObject) Append(dst []byte) []byte { return q.layout(encoder(dst)).out }

// Decode reads the body.
func (q *GiveUpObject) Decode(src []byte) error { return q.layout(decoder(q, src)).err() }

func (q *GiveUpObject) layout(c *coder) *coder {
	return c.topicRef(&q.Stream, &q.Topic).u32(&q.Partition).str32(&q.Object, "object name").bool(&q.Force)
}

// GivenUpObject is the reply to GiveUpObject.
//
//	refusal
type GivenUpObject struct{ Refusal Refusal }

// Append encodes the payload.
func (g *GivenUpObject) Append(dst []byte) []byte { return g.layout(encoder(dst)).out }

// Decode reads the payload.
func (g *GivenUpObject) Decode(src []byte) error { return g.layout(decoder(g, src)).err() }

func (g *GivenUpObject) layout(c *coder) *coder { return c.refusal(&g.Refusal) }
