package segment

import "github.com/whippetmq/whippet/internal/compressed"

// Form selects how Read returns what it finds.
type Form uint8

// The forms of a read. In all of them bodies are decrypted.
const (
	// AsMessages returns Iggy batches, sliced to the request, in Records. Packed and compressed records are unpacked.
	AsMessages Form = iota
	// AsExport is AsMessages, except that packed and compressed records stay as they are, and whole. Their headers omit who produced them.
	AsExport
	// AsStored returns whole records of any kind in Stored, beginning with the one that contains the first offset. Compressed
	// batches are decompressed, and then have no stamp.
	AsStored
	// AsCompressed is AsMessages, except that a compressed batch stays compressed if the read takes all of it. It still counts against
	// the read's size with its plain length.
	AsCompressed
)

// Record is a decrypted data record.
type Record struct {
	// Data is the header and the body. It must not be changed.
	Data []byte
	// Term is the Raft term of its entry.
	Term uint64
	// AppendTime says that the messages were compacted, and that their Kafka batch had the timestamp type LogAppendTime.
	AppendTime bool
}

// Stored returns the records of a read in the form AsStored. They are valid until Release.
func (b *ReadBuffer) Stored() []Record { return b.stored }

// keepsWhole reports whether a record is returned as it is, and as a whole.
func (b *ReadBuffer) keepsWhole(r *record) bool {
	switch b.Form {
	case AsStored:
		return !r.compressed
	case AsExport:
		return r.packed || r.compressed
	case AsCompressed:
		skip, want := b.wanted(r.offset, uint64(r.count))
		return r.compressed && skip == 0 && want == uint64(r.count) && int(r.unpacked) <= b.room
	}
	return false
}

// unpacks reports whether a record is converted to a plain Iggy batch before it is read.
func (b *ReadBuffer) unpacks(r *record) bool { return (r.packed || r.compressed) && !b.keepsWhole(r) }

// takeWhole is take for a verified record that is not sliced. shared says that its memory is not the result's.
func (b *ReadBuffer) takeWhole(data []byte, r *record, shared bool) (more bool, err error) {
	end := r.offset + uint64(r.count)
	switch {
	case end <= b.next:
		return true, nil
	case r.offset > b.next:
		return false, errMissing
	case end > b.limit, b.Count > 0 && len(data) > b.room:
		return false, nil
	}
	if err := b.admit(len(data)); err != nil {
		return false, err
	}
	if _, encrypted := KeyOf(data); encrypted {
		if shared {
			data = append(b.buffer(len(data))[:0], data...)
		}
		if err := b.keys.Decrypt(data); err != nil {
			return false, err
		}
	}
	if b.Form == AsStored {
		b.stored = append(b.stored, Record{Data: data, Term: r.term})
		b.Bytes += len(data)
	} else {
		at := b.alloc(headerSize)
		header := b.arena[at : at+headerSize]
		clear(header[copy(header, data[:offPackedProducer]):])
		if r.compressed {
			compressed.FieldsOf(data).Put(header)
		} else {
			copy(header[offMaxTimestamp:packedFieldsEnd], data[offMaxTimestamp:])
		}
		b.addOwn(b.arena, at, at+headerSize)
		b.add(data[headerSize:])
	}
	b.room -= len(data)
	if b.Form == AsCompressed {
		saved := int(r.unpacked) - len(data)
		b.room, b.Saved = b.room-saved, b.Saved+saved
	}
	b.next, b.left = r.offset, max(b.left, r.count)
	return b.took(uint64(r.count), end), nil
}
