package wire

// ObjectsSource names the object store as the source of a recovery. No node has this name.
const ObjectsSource = "(objects)"

// StepRecover is the Step of a Move whose group is being recovered.
const StepRecover = "recover"

// RecoverPartition resumes a partition without a quorum from the best copy that is left (9021). Reply: PartitionRecovery.
//
//	stream id, topic id, partition u32, source str32, resume offset u64, least kept offsets u64, force bool, dry run bool
type RecoverPartition struct {
	Stream, Topic Identifier
	Partition     uint32
	// From selects a copy by its Source. Empty selects the best.
	From string
	// ResumeAt is the offset of the first new message. With 0 the server chooses it.
	ResumeAt uint64
	// MinKept refuses a copy that has fewer offsets, such as fewer than a dry run has shown.
	MinKept uint64
	// Force overrides the Warnings of the reply.
	Force  bool
	DryRun bool
}

// Code is CodeRecoverPartition.
func (*RecoverPartition) Code() Code { return CodeRecoverPartition }

// Append encodes the body.
func (q *RecoverPartition) Append(dst []byte) []byte { return q.layout(encoder(dst)).out }

// Decode reads the body.
func (q *RecoverPartition) Decode(src []byte) error { return q.layout(decoder(q, src)).err() }

func (q *RecoverPartition) layout(c *coder) *coder {
	c.topicRef(&q.Stream, &q.Topic).u32(&q.Partition).str32(&q.From, "source")
	return c.u64(&q.ResumeAt, &q.MinKept).bool(&q.Force, &q.DryRun)
}

// LostOffsets are the offsets from First up to, but not including, Next.
type LostOffsets struct{ First, Next uint64 }

// PartitionCopy is what a node or the object store has of a partition.
type PartitionCopy struct {
	Source string // the name of a node, or ObjectsSource
	// Problem says why the copy could not be examined. The other fields are zero then.
	Problem string
	// The copy has the offsets from First up to Next, except Lost. Coordinators have no offsets.
	First, Next uint64
	Lost        []LostOffsets
	// Entries is the length of the replicated log, and LostEntries counts its corrupt or missing entries, with or without messages.
	Entries, LostEntries uint64
	// StateLost means that the copy has no checkpoint, which holds older consumer offsets, queue progress and producer state.
	StateLost bool
	// Current means that nothing was acknowledged after the copy's end.
	Current bool
}

// Kept returns the number of offsets that the copy has.
func (c *PartitionCopy) Kept() uint64 {
	kept := c.Next - c.First
	for _, lost := range c.Lost {
		kept -= lost.Next - lost.First
	}
	return kept
}

// PartitionRecovery is the reply to RecoverPartition.
//
//	refusal str32, scanning bool (repeat the request), records of copies (source and problem str32, first and next offset u64, records
//	of lost first and next offset u64, entries and lost entries u64, state lost and current bool), source str32, resume offset u64, list
//	of warnings str32
type PartitionRecovery struct {
	Refusal string // why nothing was changed
	// Scanning means that nothing was changed because a copy is still being read. Repeat the request.
	Scanning bool
	Copies   []PartitionCopy
	Source   string // of the chosen copy; empty if there is none
	ResumeAt uint64 // the offset of the first new message
	// Warnings are the reasons for which the recovery needs Force.
	Warnings []string
}

// Append encodes the payload.
func (p *PartitionRecovery) Append(dst []byte) []byte { return p.layout(encoder(dst)).out }

// Decode reads the payload.
func (p *PartitionRecovery) Decode(src []byte) error { return p.layout(decoder(p, src)).err() }

func (p *PartitionRecovery) layout(c *coder) *coder {
	c.str32(&p.Refusal, "refusal").bool(&p.Scanning).records(&p.Copies, "copies", func(e *PartitionCopy) {
		c.str32(&e.Source, "source").str32(&e.Problem, "problem").u64(&e.First, &e.Next)
		c.records(&e.Lost, "lost offsets", func(l *LostOffsets) { c.u64(&l.First, &l.Next) })
		c.u64(&e.Entries, &e.LostEntries).bool(&e.StateLost, &e.Current)
	})
	return c.str32(&p.Source, "source").u64(&p.ResumeAt).texts(&p.Warnings, "warnings")
}
