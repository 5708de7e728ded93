package record

// Naming relates a packed record to the Kafka name under which it was produced. Kafka's clients number their batches per name, so
// sequence numbers from before and after a rename are not comparable. It is zero if unknown.
type Naming struct {
	Renames     uint32 // how often the topic's Kafka name had changed
	Fingerprint uint32 // of the name and the batch as it arrived; a retry has the same one
}

const offNaming = 184 // in a packed record

// PutNaming writes the naming into the header of a packed record. It must follow StampPacked, which clears it.
func PutNaming(header []byte, n Naming) {
	le.PutUint32(header[offNaming:], n.Renames)
	le.PutUint32(header[offNaming+4:], n.Fingerprint)
}

// NamingOf reads the naming of a data batch. It is zero unless the batch is packed.
func NamingOf(header []byte) Naming {
	if !IsPacked(header) {
		return Naming{}
	}
	return Naming{le.Uint32(header[offNaming:]), le.Uint32(header[offNaming+4:])}
}
