package wire

// The commands in this file manage mirrors. Reading needs the permission read_servers. Changing needs manage_servers and manage_streams, or
// the cluster's Alter and Create, and for a mirror that copies ACLs also manage_users.

// Codes that occur only in the [Refusal] of a mirror command.
const (
	// ErrMirrorNotFound means that no mirror has the name.
	ErrMirrorNotFound ErrorCode = 9220
	// ErrMirrorExists means that a mirror has the name already.
	ErrMirrorExists ErrorCode = 9221
	// ErrMirrorConflict means that the mirror's state prevents the request for now: a promotion is blocked, or a mirror that is to be
	// deleted has unpromoted topics.
	ErrMirrorConflict ErrorCode = 9223
	// ErrMirrorSource means that a node cannot read the mirror's profile, or that the source is unreachable or has refused a request.
	ErrMirrorSource ErrorCode = 9225
)

// GetMirrors requests the status of a mirror, or without a name that of all mirrors, without their partitions (9070). Reply: Mirrors.
//
//	name str32
type GetMirrors struct{ Name string }

// Code is CodeGetMirrors.
func (*GetMirrors) Code() Code { return CodeGetMirrors }

// Append encodes the body.
func (g *GetMirrors) Append(dst []byte) []byte { return g.layout(encoder(dst)).out }

// Decode reads the body.
func (g *GetMirrors) Decode(src []byte) error { return g.layout(decoder(g, src)).err() }

func (g *GetMirrors) layout(c *coder) *coder { return c.str32(&g.Name, "mirror name") }

// PutMirror creates a mirror, or replaces the settings of an existing one (9071). Reply: Mirrors, with an empty list.
//
//	create u8, settings
type PutMirror struct {
	Create   bool
	Settings MirrorSettings
}

// Code is CodePutMirror.
func (*PutMirror) Code() Code { return CodePutMirror }

// Append encodes the body.
func (p *PutMirror) Append(dst []byte) []byte { return p.layout(encoder(dst)).out }

// Decode reads the body.
func (p *PutMirror) Decode(src []byte) error { return p.layout(decoder(p, src)).err() }

func (p *PutMirror) layout(c *coder) *coder { return c.bool(&p.Create).mirrorSettings(&p.Settings) }

// MirrorAction says what ControlMirror does.
type MirrorAction string

// The actions of ControlMirror.
const (
	MirrorPause    MirrorAction = "pause"
	MirrorResume   MirrorAction = "resume"
	MirrorPromote  MirrorAction = "promote"
	MirrorFailover MirrorAction = "failover"
	MirrorDelete   MirrorAction = "delete"
)

// ControlMirror changes the state of a mirror or of its topics (9072). Reply: Mirrors, which after a promotion or failover has the mirror
// with the selected topics. An option that does not apply to the action is refused.
//
//	name str32, action str32 (pause, resume, promote, failover or delete), list of topics str32,
//	accept gaps u8, deny writes u8, only if set: force u8
type ControlMirror struct {
	Name   string
	Action MirrorAction
	// Topics has the Kafka names of the topics to resume, promote or fail over; empty = all.
	Topics []string
	// AcceptGaps applies to MirrorResume, and DenyWrites to MirrorPromote.
	AcceptGaps, DenyWrites bool
	// Force lets MirrorPromote pass the blockers that say so.
	Force bool
}

// Code is CodeControlMirror.
func (*ControlMirror) Code() Code { return CodeControlMirror }

// Append encodes the body.
func (q *ControlMirror) Append(dst []byte) []byte { return q.layout(encoder(dst)).out }

// Decode reads the body.
func (q *ControlMirror) Decode(src []byte) error { return q.layout(decoder(q, src)).err() }

func (q *ControlMirror) layout(c *coder) *coder {
	c.str32(&q.Name, "mirror name").str32(&q.Action, "action").texts(&q.Topics, "topics")
	return c.bool(&q.AcceptGaps, &q.DenyWrites).trailingBool(&q.Force)
}

// Mirrors is the reply to GetMirrors, PutMirror and ControlMirror.
//
//	refusal, mirrors: records
type Mirrors struct {
	Refusal Refusal
	Mirrors []MirrorStatus
}

// Append encodes the payload.
func (m *Mirrors) Append(dst []byte) []byte { return m.layout(encoder(dst)).out }

// Decode reads the payload.
func (m *Mirrors) Decode(src []byte) error { return m.layout(decoder(m, src)).err() }

func (m *Mirrors) layout(c *coder) *coder {
	return c.refusal(&m.Refusal).records(&m.Mirrors, "mirrors", c.mirrorStatus)
}

// VerifyMirror compares a bounded range of a partition's records with the source (9073). It also needs permission to poll the topic.
// Reply: VerifiedMirror.
//
//	name str32, topic str32, partition u32, from u64
type VerifyMirror struct {
	Name, Topic string
	Partition   uint32
	From        uint64
}

// Code is CodeVerifyMirror.
func (*VerifyMirror) Code() Code { return CodeVerifyMirror }

// Append encodes the body.
func (v *VerifyMirror) Append(dst []byte) []byte { return v.layout(encoder(dst)).out }

// Decode reads the body.
func (v *VerifyMirror) Decode(src []byte) error { return v.layout(decoder(v, src)).err() }

func (v *VerifyMirror) layout(c *coder) *coder {
	return c.str32(&v.Name, "mirror name").str32(&v.Topic, "topic name").u32(&v.Partition).u64(&v.From)
}

// VerifiedMirror is the reply to VerifyMirror.
//
//	refusal, from, next, end, records and compacted u64, difference str32
type VerifiedMirror struct {
	Refusal Refusal
	MirrorVerification
}

// Append encodes the payload.
func (v *VerifiedMirror) Append(dst []byte) []byte { return v.layout(encoder(dst)).out }

// Decode reads the payload.
func (v *VerifiedMirror) Decode(src []byte) error { return v.layout(decoder(v, src)).err() }

func (v *VerifiedMirror) layout(c *coder) *coder {
	return c.refusal(&v.Refusal).u64(&v.From, &v.Next, &v.End, &v.Records, &v.Compacted).str32(&v.Difference, "difference")
}
