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
func (m *ReceiveMessages) Append(dst []byte) []byte { return m.layout(encoder(dst)).out }

// Decode reads the body.
func (m *ReceiveMessages) Decode(src []byte) error { return m.layout(decoder(m, src)).err() }

func (m *ReceiveMessages) layout(c *coder) *coder {
	c.queueRef(&m.QueueRef).u32(&m.Count, &m.WaitMillis).acknowledgements(&m.Acks)
	if c.optional(m.Routing != ReceiveUnrouted || m.PrimariesID != 0) {
		c.u8(&m.Routing).u64(&m.PrimariesID)
	}
	return c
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
func (m *AcknowledgeMessages) Append(dst []byte) []byte { return m.layout(encoder(dst)).out }

// Decode reads the body.
func (m *AcknowledgeMessages) Decode(src []byte) error { return m.layout(decoder(m, src)).err() }

func (m *AcknowledgeMessages) layout(c *coder) *coder {
	return c.queueRef(&m.QueueRef).acknowledgements(&m.Acks)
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
func (d *Deliveries) Append(dst []byte) []byte { return d.layout(encoder(dst)).out }

// Decode reads the payload, and checks the layout of the records.
func (d *Deliveries) Decode(src []byte) error { return d.layout(decoder(d, src)).err() }

func (d *Deliveries) layout(c *coder) *coder {
	c.refusal(&d.Refusal).u32(&d.LockMillis)
	c.list(&d.Failed, "failed acknowledgements", 12, func(f *FailedAck) { c.u32(&f.Index).refusal(&f.Refusal) })
	c.list(&d.Partitions, "partitions", 28, c.deliveredPartition)
	isolate := len(d.Partitions) == 1 && d.Partitions[0].Isolate
	if c.optional(isolate || d.Primaries != nil) {
		c.strictBool(&isolate)
	}
	if len(d.Partitions) == 1 {
		c.set(&d.Partitions[0].Isolate, isolate)
	}
	if c.trailing(&d.Primaries) {
		c.u64(&d.Primaries.ID).list(&d.Primaries.Nodes, "primaries", 8, func(n *QueuePrimary) {
			c.str32(&n.Name, "node name").u32s(&n.Partitions, "partitions")
		})
	}
	return c
}

func (c *coder) deliveredPartition(p *DeliveredPartition) {
	c.u32(&p.ID).u64(&p.Incarnation, &p.Token)
	c.list(&p.Ranges, "ranges", 16, func(r *DeliveredRange) { c.u64(&r.Offset).u32(&r.Count, &r.Deliveries) })
	c.bytes32(&p.Records, "records")
	for rest := p.Records; len(rest) > 0 && c.checking(); {
		var batch Batch
		if batch, rest, c.in.fail = ParseBatch(rest); c.in.fail == nil {
			c.in.fail = batch.CheckFrames()
		}
	}
}
