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
func (q *RecoverPartition) Append(dst []byte) []byte {
	dst = appendStr32(le.AppendUint32(q.Topic.Append(q.Stream.Append(dst)), q.Partition), q.From)
	return appendBool(appendBool(le.AppendUint64(le.AppendUint64(dst, q.ResumeAt), q.MinKept), q.Force), q.DryRun)
}

// Decode reads the body.
func (q *RecoverPartition) Decode(src []byte) error {
	r := reader{b: src}
	*q = RecoverPartition{r.ident("stream id"), r.ident("topic id"), r.u32(), r.str32("source"), r.u64(), r.u64(), r.bool(), r.bool()}
	return r.err()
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
func (p *PartitionRecovery) Append(dst []byte) []byte {
	dst = appendRecords(appendBool(appendStr32(dst, p.Refusal), p.Scanning), p.Copies, func(dst []byte, c *PartitionCopy) []byte {
		dst = le.AppendUint64(le.AppendUint64(appendStr32(appendStr32(dst, c.Source), c.Problem), c.First), c.Next)
		dst = appendRecords(dst, c.Lost, func(dst []byte, l *LostOffsets) []byte {
			return le.AppendUint64(le.AppendUint64(dst, l.First), l.Next)
		})
		return appendBool(appendBool(le.AppendUint64(le.AppendUint64(dst, c.Entries), c.LostEntries), c.StateLost), c.Current)
	})
	return appendEach(le.AppendUint64(appendStr32(dst, p.Source), p.ResumeAt), p.Warnings, appendStr32)
}

// Decode reads the payload.
func (p *PartitionRecovery) Decode(src []byte) error {
	r := reader{b: src}
	p.Refusal, p.Scanning = r.str32("refusal"), r.bool()
	p.Copies = readRecords(&r, "copies", func(r *reader) PartitionCopy {
		return PartitionCopy{
			Source: r.str32("source"), Problem: r.str32("problem"), First: r.u64(), Next: r.u64(),
			Lost:    readRecords(r, "lost offsets", func(r *reader) LostOffsets { return LostOffsets{r.u64(), r.u64()} }),
			Entries: r.u64(), LostEntries: r.u64(), StateLost: r.bool(), Current: r.bool(),
		}
	})
	p.Source, p.ResumeAt, p.Warnings = r.str32("source"), r.u64(), r.texts("warnings")
	return r.err()
}
