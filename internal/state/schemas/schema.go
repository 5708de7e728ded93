package schemas

import (
	"bytes"
	"cmp"
	"crypto/md5"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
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

// isDescriptor reports whether the text is a Protobuf descriptor in base64.
func (d *Definition) isDescriptor() bool {
	return d.Type == format.Protobuf && !strings.ContainsAny(d.Text, " ;{")
}

// equalButForText compares all that needs no compilation.
func (d *Definition) equalButForText(o *Definition) bool {
	return d.format() == o.format() && d.Metadata == o.Metadata && d.RuleSet == o.RuleSet && slices.Equal(d.References, o.References)
}

// Schema is a definition with its id.
type Schema struct {
	Definition

	ID   int32
	GUID string

	identity atomic.Pointer[identity] // see State.identify
}

// identity is the hash of a parsed form. It is zero for a schema that cannot be parsed.
type identity [sha256.Size]byte

func identityOf(parsed *format.Schema) identity { return sha256.Sum256([]byte(parsed.Identity())) }

func newSchema(id int32, d Definition) *Schema {
	if d.Type == format.Avro {
		d.Type = ""
	}
	content := append(make([]byte, 0, 4096), d.Text...) // usually on the stack
	for _, r := range d.References {
		content = binary.BigEndian.AppendUint32(append(content, r.Name+r.Subject...), uint32(r.Version))
	}
	sum := md5.Sum(append(content, d.Metadata+d.RuleSet...))
	return &Schema{Definition: d, ID: id, GUID: fmt.Sprintf("%x-%x-%x-%x-%x", sum[:4], sum[4:6], sum[6:8], sum[8:10], sum[10:])}
}

// Object is a JSON object in a comparable form: its keys are sorted, and it has none of the null or empty members in which clients differ.
// An object without members is the empty string.
type Object string

// MarshalJSON implements [json.Marshaler].
func (o Object) MarshalJSON() ([]byte, error) { return []byte(cmp.Or(o, "null")), nil }

// UnmarshalJSON implements [json.Unmarshaler].
func (o *Object) UnmarshalJSON(text []byte) error {
	var members map[string]any
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	if decoder.Decode(&members) != nil {
		return errors.New("metadata and ruleSet must be objects")
	}
	if *o = ""; !prune(members) {
		*o = Object(encode(members))
	}
	return nil
}

// prune removes the empty members of all objects in a value, and reports whether the value is empty.
func prune(value any) (empty bool) {
	switch v := value.(type) {
	case map[string]any:
		maps.DeleteFunc(v, func(_ string, member any) bool { return prune(member) })
		return len(v) == 0
	case []any:
		for _, item := range v {
			prune(item)
		}
		return len(v) == 0
	}
	return value == nil
}

// HasRule reports whether the rule set has a rule of a type.
func (d *Definition) HasRule(kind string) bool {
	type rule struct{ Type string }
	var set struct{ DomainRules, MigrationRules, EncodingRules []rule }
	_ = json.Unmarshal([]byte(d.RuleSet), &set) // what has another form does not match
	return slices.Contains(slices.Concat(set.DomainRules, set.MigrationRules, set.EncodingRules), rule{kind})
}

func (d *Definition) hasProperties(wanted map[string]string) bool {
	var metadata struct{ Properties map[string]any }
	_ = json.Unmarshal([]byte(d.Metadata), &metadata) // what has another form does not match
	for name, value := range wanted {
		if metadata.Properties[name] != value {
			return false
		}
	}
	return true
}
