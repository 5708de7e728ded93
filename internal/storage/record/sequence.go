package record

// Protocol identifies the namespace of a producer id. Iggy's clients choose their own ids, which can equal those that Kafka's are given.
type Protocol uint8

// The protocols that have idempotent producers.
const (
	Iggy Protocol = iota
	Kafka

	// Protocols is their number.
	Protocols
)

// Sequence is the position of a batch in the stream of an idempotent producer.
type Sequence struct {
	Producer uint64 // below 2^63
	Epoch    uint16 // below 2^15
	First    uint32 // sequence number of the first message, below 2^31
}

// The producer fields are [id:8][epoch:2][1:2][first sequence:4], or zeros in a batch without a producer.
const (
	offProducer       = 184 // in an Iggy batch
	offPackedProducer = 56  // in a packed record
	producerSize      = 16
)

func producerFields(header []byte) ([]byte, Protocol) {
	if IsPacked(header) {
		return header[offPackedProducer:][:producerSize], Kafka
	}
	return header[offProducer:][:producerSize], Iggy
}

// PutSequence writes the producer fields into the header of a data batch. They stay there through admission and encryption.
func PutSequence(header []byte, s Sequence) {
	b, _ := producerFields(header)
	le.PutUint64(b, s.Producer)
	le.PutUint16(b[8:], s.Epoch)
	le.PutUint16(b[10:], 1)
	le.PutUint32(b[12:], s.First)
}

// SequenceOf reads the producer fields of a data batch. It reports false if the batch has none.
func SequenceOf(header []byte) (Sequence, Protocol, bool) {
	b, protocol := producerFields(header)
	return Sequence{Producer: le.Uint64(b), Epoch: le.Uint16(b[8:]), First: le.Uint32(b[12:])}, protocol, le.Uint16(b[10:]) == 1
}

// ClearSequence removes the producer fields from the header of a data batch.
func ClearSequence(header []byte) {
	b, _ := producerFields(header)
	clear(b)
}
