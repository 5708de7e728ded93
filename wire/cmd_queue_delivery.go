package wire

import "iter"

// ReceiveMessages applies acknowledgements, and then locks and returns messages of a queue (9050). Any node serves it. Reply: Deliveries.
//
//	queue, count u32, wait in ms u32, list of acknowledgements, and optionally routing u8, id of the primaries u64
type ReceiveMessages struct {
	QueueRef
	// Count is the maximum number of messages, at least 1.
	Count uint32
	// WaitMillis is how long to wait if no message is available. The server may reply earlier.
	WaitMillis uint32
	Acks       []Acknowledgement
	Routing    ReceiveRouting
	// PrimariesID is that of the last QueuePrimaries that the worker got, or 0.
	PrimariesID uint64
}

// Code is CodeReceiveMessages.
func (*ReceiveMessages) Code() Code { return CodeReceiveMessages }

// Append encodes the body.
func (m *ReceiveMessages) Append(dst []byte) []byte {
	dst = appendEach(le.AppendUint32(le.AppendUint32(m.append(dst), m.Count), m.WaitMillis), m.Acks, appendAcknowledgement)
	if m.Routing != ReceiveUnrouted || m.PrimariesID != 0 {
		dst = le.AppendUint64(append(dst, byte(m.Routing)), m.PrimariesID)
	}
	return dst
}

// Decode reads the body.
func (m *ReceiveMessages) Decode(src []byte) error {
	r := reader{b: src}
	*m = ReceiveMessages{QueueRef: r.queueRef(), Count: r.u32(), WaitMillis: r.u32(), Acks: r.acknowledgements()}
	if r.left() > 0 {
		m.Routing, m.PrimariesID = ReceiveRouting(r.u8()), r.u64()
	}
	return r.err()
}

// AcknowledgeMessages reports the outcome of delivered messages, or renews their locks (9051). Reply: Deliveries, without messages.
//
//	queue, list of acknowledgements
type AcknowledgeMessages struct {
	QueueRef
	Acks []Acknowledgement
}

// Code is CodeAcknowledgeMessages.
func (*AcknowledgeMessages) Code() Code { return CodeAcknowledgeMessages }

// Append encodes the body.
func (m *AcknowledgeMessages) Append(dst []byte) []byte {
	return appendEach(m.append(dst), m.Acks, appendAcknowledgement)
}

// Decode reads the body.
func (m *AcknowledgeMessages) Decode(src []byte) error {
	r := reader{b: src}
	*m = AcknowledgeMessages{r.queueRef(), r.acknowledgements()}
	return r.err()
}

// Deliveries is the reply to ReceiveMessages and AcknowledgeMessages. Decoded records alias the input.
//
//	refusal, lock duration in ms u32, list of failed acknowledgements (index u32, refusal),
//	list of partitions (id u32, incarnation u64, token u64, list of (offset u64, count u32, deliveries u32), length u32, records),
//	optionally isolate u8, and after that optionally the primaries
type Deliveries struct {
	Refusal Refusal
	// LockMillis is the duration of the locks that the request has acquired or renewed.
	LockMillis uint32
	// Failed lists the acknowledgements that were refused, or whose outcome is unknown. Without a Refusal, all others are committed.
	Failed     []FailedAck
	Partitions []DeliveredPartition
	// Primaries is set only for ReceiveDiscover.
	Primaries *QueuePrimaries
}

// FailedAck is the error of the request's acknowledgement at Index. After ErrTransientNotAccepted or ErrTransientNotCommitted it may be
// sent again.
type FailedAck struct {
	Index   uint32
	Refusal Refusal
}

// DeliveredPartition has the messages that were locked in one partition.
type DeliveredPartition struct {
	ID uint32
	// Incarnation and Token are those of the messages' receipts.
	Incarnation, Token uint64
	// Ranges has the locked offsets in ascending order.
	Ranges []DeliveredRange
	// Records has plain batches in ascending order, as in PolledMessages. Messages outside Ranges are not delivered.
	Records []byte
	// Isolate means that the reply has only one message, which may have crashed earlier workers. A worker should run no other beside it.
	Isolate bool
}

// DeliveredRange is a run of consecutive offsets with the same delivery count.
type DeliveredRange struct {
	Offset uint64
	Count  uint32
	// Deliveries includes this delivery, so it starts at 1.
	Deliveries uint32
}

// Receipt returns the receipt of the message at an offset.
func (p *DeliveredPartition) Receipt(offset uint64) Receipt {
	return Receipt{Partition: p.ID, Incarnation: p.Incarnation, Token: p.Token, Offset: offset}
}

// Messages iterates over the delivered messages and their delivery counts.
func (p *DeliveredPartition) Messages() iter.Seq2[MessageView, uint32] {
	return func(yield func(MessageView, uint32) bool) {
		ranges, polled := p.Ranges, PolledMessages{Records: p.Records}
		for m := range polled.Messages() {
			for len(ranges) > 0 && m.Offset >= ranges[0].Offset+uint64(ranges[0].Count) {
				ranges = ranges[1:]
			}
			if len(ranges) == 0 || m.Offset >= ranges[0].Offset && !yield(m, ranges[0].Deliveries) {
				return
			}
		}
	}
}

// Append encodes the payload.
func (d *Deliveries) Append(dst []byte) []byte {
	dst = appendEach(le.AppendUint32(d.Refusal.append(dst), d.LockMillis), d.Failed, func(dst []byte, f FailedAck) []byte {
		return f.Refusal.append(le.AppendUint32(dst, f.Index))
	})
	dst = appendEach(dst, d.Partitions, func(dst []byte, p DeliveredPartition) []byte {
		dst = le.AppendUint64(le.AppendUint64(le.AppendUint32(dst, p.ID), p.Incarnation), p.Token)
		dst = appendEach(dst, p.Ranges, func(dst []byte, r DeliveredRange) []byte {
			return le.AppendUint32(le.AppendUint32(le.AppendUint64(dst, r.Offset), r.Count), r.Deliveries)
		})
		return append(le.AppendUint32(dst, uint32(len(p.Records))), p.Records...)
	})
	if isolate := len(d.Partitions) == 1 && d.Partitions[0].Isolate; isolate || d.Primaries != nil {
		dst = appendBool(dst, isolate)
	}
	if d.Primaries != nil {
		dst = d.Primaries.append(dst)
	}
	return dst
}

// Decode reads the payload, and checks the layout of the records.
func (d *Deliveries) Decode(src []byte) error {
	r := reader{b: src}
	*d = Deliveries{
		Refusal: r.refusal(), LockMillis: r.u32(),
		Failed:     readEach(&r, "failed acknowledgements", 12, func() FailedAck { return FailedAck{r.u32(), r.refusal()} }),
		Partitions: readEach(&r, "partitions", 28, r.deliveredPartition),
	}
	if r.left() > 0 && r.u8() == 1 && len(d.Partitions) == 1 {
		d.Partitions[0].Isolate = true
	}
	if r.left() > 0 {
		d.Primaries = r.queuePrimaries()
	}
	return r.err()
}

func (r *reader) deliveredPartition() DeliveredPartition {
	p := DeliveredPartition{
		ID: r.u32(), Incarnation: r.u64(), Token: r.u64(),
		Ranges:  readEach(r, "ranges", 16, func() DeliveredRange { return DeliveredRange{r.u64(), r.u32(), r.u32()} }),
		Records: r.bytes32("records"),
	}
	for rest := p.Records; len(rest) > 0 && r.fail == nil; {
		var batch Batch
		if batch, rest, r.fail = ParseBatch(rest); r.fail == nil {
			r.fail = batch.CheckFrames()
		}
	}
	return p
}
