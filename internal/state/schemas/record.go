package schemas

import (
	"bytes"
	"encoding/json"
)

// Record is a record of the registry's topic. A tombstone has no value.
type Record struct {
	Offset     uint64
	Key, Value []byte
}

// The types of keys.
const (
	keySchema        = "SCHEMA"
	keyConfig        = "CONFIG"
	keyMode          = "MODE"
	keyDeleteSubject = "DELETE_SUBJECT"
	keyClearSubject  = "CLEAR_SUBJECT"
	keyMarker        = "NOOP"
)

// key is the meaning of a record's key. Registries spell one key in different ways, and compaction compares bytes.
type key struct {
	Type    string `json:"keytype"`
	Subject string `json:"subject,omitempty"`
	Version int32  `json:"version,omitempty"`
}

// spell returns this registry's spelling.
func (k key) spell() []byte {
	spelled := struct {
		key
		Magic int `json:"magic"`
	}{key: k}
	if k.Type == keySchema {
		spelled.Magic = 1
	}
	return encode(spelled)
}

func (k key) record(value any) Record { return Record{Key: k.spell(), Value: encode(value)} }

// tombstones returns a tombstone for each spelling of a key.
func (s *State) tombstones(k key) []Record {
	records := []Record{{Key: k.spell()}}
	for _, spelling := range s.spellings[k] {
		records = append(records, Record{Key: []byte(spelling)})
	}
	return records
}

type schemaValue struct {
	Subject string `json:"subject"`
	Version int32  `json:"version"`
	ID      int32  `json:"id"`
	// MD5 is the GUID. Without it, the GUID is the legacy one if this registry wrote the record, and otherwise the standard one.
	MD5 []byte `json:"md5,omitempty"`
	Definition
	Deleted bool `json:"deleted"`
}

func (v Version) key() key { return key{keySchema, v.Subject, v.Number} }

func (v Version) record() Record { return v.recordWith(v.GUID) }

// recordWith returns a record after which the version's schema has a GUID, besides those that it has already.
func (v Version) recordWith(guid GUID) Record {
	value := schemaValue{Subject: v.Subject, Version: v.Number, ID: v.ID, Definition: v.Definition, Deleted: v.Deleted}
	if guid != v.hashes.legacy || guid != v.hashes.standard {
		value.MD5 = guid[:]
	}
	return v.key().record(value)
}

// deleteSubjectValue soft-deletes the versions up to and including one.
type deleteSubjectValue struct {
	Subject string `json:"subject"`
	Version int32  `json:"version"`
}

type configValue struct {
	Subject string `json:"subject,omitempty"`
	Config
}

type modeValue struct {
	Subject string `json:"subject,omitempty"`
	Mode    Mode   `json:"mode"`
}

func encode(value any) []byte {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(value); err != nil {
		panic(err) // all types of this package can be encoded
	}
	return bytes.TrimSpace(text.Bytes())
}

// decoder is [json.Unmarshal] without its allocations per call, which would be a third of a replay's garbage.
type decoder struct {
	input  bytes.Reader
	stream *json.Decoder // nil unless it has consumed all input
}

func (d *decoder) decode(text []byte, into any) error {
	if d.input.Reset(text); d.stream == nil {
		d.stream = json.NewDecoder(&d.input)
	}
	end := d.stream.InputOffset() + int64(len(text))
	if d.stream.Decode(into) == nil && d.stream.InputOffset() == end {
		return nil
	}
	d.stream = nil
	return json.Unmarshal(text, into)
}
