package schemas

import (
	"cmp"
	"crypto/sha256"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/whippetmq/whippet/internal/state/schemas/format"
)

// Reference is a version that a schema imports under a name.
type Reference struct {
	Name    string `json:"name"`
	Subject string `json:"subject"`
	Version int32  `json:"version"`
}

// Definition is what an id names. Requests, responses and records all have these fields.
type Definition struct {
	Type       format.Type `json:"schemaType,omitempty"` // empty for Avro
	References []Reference `json:"references,omitempty"`
	Metadata   Object      `json:"metadata,omitempty"`
	RuleSet    Object      `json:"ruleSet,omitempty"`
	Text       string      `json:"schema"`
}

func (d *Definition) format() format.Type { return cmp.Or(d.Type, format.Avro) }

// size approximates the bytes of a record.
func (d *Definition) size() int {
	size := len(d.Text) + len(d.Metadata) + len(d.RuleSet)
	for _, r := range d.References {
		size += len(`{"name":"","subject":"","version":1},`) + len(r.Name) + len(r.Subject)
	}
	return size
}

// isDescriptor reports whether the text is a Protobuf descriptor in base64.
func (d *Definition) isDescriptor() bool {
	return d.Type == format.Protobuf && !strings.ContainsAny(d.Text, " ;{")
}

// Schema is a definition with its id.
type Schema struct {
	Definition

	ID   int32
	GUID GUID // the one that replies have; see [State.HasGUID]

	hashes   hashes
	contract contract
	identity identityCache // see State.identify
	resolved identityCache // see State.identifyResolved
}

// identity is the hash of a parsed form. It is zero for a schema that cannot be parsed.
type identity [sha256.Size]byte

type identityCache = atomic.Pointer[identity]

func identityOf(text string) identity { return sha256.Sum256([]byte(text)) }

// newSchema returns a schema with the standard GUID.
func newSchema(id int32, d Definition) *Schema {
	if d.Type == format.Avro {
		d.Type = ""
	}
	hashes := hashesOf(&d)
	return &Schema{Definition: d, ID: id, GUID: hashes.standard, hashes: hashes, contract: contractOf(&d)}
}

// equalButForText compares all that needs no compilation.
func (s *Schema) equalButForText(d *Definition, c contract) bool {
	return s.format() == d.format() && s.contract == c && slices.Equal(s.References, d.References)
}
