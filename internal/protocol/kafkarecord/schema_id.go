package kafkarecord

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
)

// The record headers in which a serializer may put the schema id, instead of before the key or value.
const (
	KeySchemaHeader   = "__key_schema_id"
	ValueSchemaHeader = "__value_schema_id"
)

// SchemaID identifies a schema in a schema registry, by a positive number or else by a GUID. The zero value is no schema.
type SchemaID struct {
	Number int32
	GUID   string
}

// String returns the number or the GUID.
func (id SchemaID) String() string {
	if id.GUID != "" {
		return id.GUID
	}
	return strconv.Itoa(int(id.Number))
}

// CutSchemaID splits a key or value in the schema registry's wire format into the schema id and the rest. header is the value of the
// record's schema header, or nil. Data in another format is returned whole, with the zero id.
//
// Binary data may look like that format by chance. Small big-endian numbers, the most common case, would have the id 0, which no registry
// assigns.
func CutSchemaID(data, header []byte) (id SchemaID, rest []byte) {
	if id, indexes := cutNumber(header); id.Number > 0 {
		return id, slices.Concat(indexes, data)
	}
	if len(header) > 16 && header[0] == 1 {
		g := header[1:17]
		id.GUID = fmt.Sprintf("%x-%x-%x-%x-%x", g[:4], g[4:6], g[6:8], g[8:10], g[10:])
		return id, slices.Concat(header[17:], data) // Protobuf's message indexes follow the id, wherever that is
	}
	return cutNumber(data)
}

func cutNumber(data []byte) (SchemaID, []byte) {
	if len(data) >= 5 && data[0] == 0 {
		if n := int32(binary.BigEndian.Uint32(data[1:])); n > 0 {
			return SchemaID{Number: n}, data[5:]
		}
	}
	return SchemaID{}, data
}
