package registryclient

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/avro"
)

const (
	// maxAvroValues limits the values in one datum. Nulls and records take no bytes, so the size of the data does not.
	maxAvroValues = 1 << 19
	// maxAvroCopies limits the items that the library copies when a further block extends an array.
	maxAvroCopies = 1 << 22
)

var (
	errTooManyValues = fmt.Errorf("it has more than %d values", maxAvroValues)
	errTooManyBlocks = errors.New("its arrays have too many blocks")
	errMismatch      = errors.New("it does not match the schema")
)

// avroNames has the named types of a schema by their full names.
type avroNames map[string]*avro.SchemaNode

func fullName(namespace, name string) string {
	if namespace == "" || strings.Contains(name, ".") {
		return name
	}
	return namespace + "." + name
}

// collect adds the types that a node defines.
func (names avroNames) collect(node *avro.SchemaNode) {
	switch node.Type {
	case "record", "error":
		for i := range node.Fields {
			names.collect(&node.Fields[i].Type)
		}
		fallthrough
	case "enum", "fixed":
		names[fullName(node.Namespace, node.Name)] = node
	case "array":
		names.collect(node.Items)
	case "map":
		names.collect(node.Values)
	case "union":
		for i := range node.Branches {
			names.collect(&node.Branches[i])
		}
	}
}

// avroLimits skips over a datum without allocating. The library allocates what a datum announces, at every level of a recursive schema,
// so it only gets data that has passed.
type avroLimits struct {
	names          avroNames
	data           []byte
	values, copies int64
	err            error
}

func (l *avroLimits) fail(err error) {
	if l.err == nil {
		l.err = err
	}
}

func (l *avroLimits) long() int64 {
	v, n := binary.Varint(l.data)
	if n <= 0 {
		l.fail(errMismatch)
		return 0
	}
	l.data = l.data[n:]
	return v
}

func (l *avroLimits) bytes(n int64) {
	if n < 0 || n > int64(len(l.data)) {
		l.fail(errMismatch)
		return
	}
	l.data = l.data[n:]
}

// skip passes one value. namespace is that of the enclosing record.
func (l *avroLimits) skip(node *avro.SchemaNode, namespace string, depth int) {
	if l.values++; l.values > maxAvroValues {
		l.fail(errTooManyValues)
	}
	if depth > maxDepth {
		l.fail(errTooDeep)
	}
	if l.err != nil {
		return
	}
	switch node.Type {
	case "null":
	case "boolean":
		l.bytes(1)
	case "int", "long", "enum":
		l.long()
	case "float":
		l.bytes(4)
	case "double":
		l.bytes(8)
	case "fixed":
		l.bytes(int64(node.Size))
	case "bytes", "string":
		l.bytes(l.long())
	case "array", "map":
		l.skipBlocks(node, namespace, depth+1)
	case "record", "error":
		if namespace = node.Namespace; strings.Contains(node.Name, ".") {
			namespace = node.Name[:strings.LastIndexByte(node.Name, '.')]
		}
		for i := 0; i < len(node.Fields) && l.err == nil; i++ {
			l.skip(&node.Fields[i].Type, namespace, depth+1)
		}
	case "union":
		if i := l.long(); i >= 0 && i < int64(len(node.Branches)) {
			l.skip(&node.Branches[i], namespace, depth)
		} else {
			l.fail(errMismatch)
		}
	default:
		named := l.names[fullName(namespace, node.Type)]
		if named == nil {
			named = l.names[node.Type]
		}
		if named == nil {
			l.fail(fmt.Errorf("the schema has the unknown type %s", node.Type))
			return
		}
		l.values--
		l.skip(named, namespace, depth)
	}
}

func (l *avroLimits) skipBlocks(node *avro.SchemaNode, namespace string, depth int) {
	for items := int64(0); l.err == nil; {
		count := l.long()
		if count == 0 {
			return
		}
		if count < 0 {
			count = -count
			l.long() // the size of the block
		}
		if l.copies += items; l.copies > maxAvroCopies {
			l.fail(errTooManyBlocks)
		}
		for ; count != 0 && l.err == nil; count, items = count-1, items+1 {
			if node.Type == "map" {
				l.bytes(l.long())
				l.skip(node.Values, namespace, depth)
			} else {
				l.skip(node.Items, namespace, depth)
			}
		}
	}
}
