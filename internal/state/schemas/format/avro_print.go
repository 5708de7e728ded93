package format

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"
)

// The keys that are printed first. The others follow in alphabetical order.
var (
	normalKeyOrder         = []string{"name", "namespace", "type", "doc"}
	javaKeyOrder           = []string{"name", "type", "doc", "items", "values", "default", "order"}
	javaDefinitionKeyOrder = []string{"type", "name", "namespace", "doc", "fields", "symbols", "size", "default"}
)

// Resolved returns an Avro schema as a text that needs no references. As in Java, each named type is defined at its first use.
func (s *Schema) Resolved() string {
	p := avroPrinter{keyOrder: javaKeyOrder, definitionKeyOrder: javaDefinitionKeyOrder, defined: map[*AvroType]bool{}}
	return p.text(s.avroSource.normal)
}

// ResolvedIdentity returns the [Schema.Identity] of [Schema.Resolved]. Its cost grows with the references.
func (s *Schema) ResolvedIdentity() string {
	p := avroPrinter{defined: map[*AvroType]bool{}, wholeAsInteger: true}
	return p.text(s.avroSource.normal)
}

func (s *Schema) identifyAvro() string {
	p := avroPrinter{defined: s.importedTypes(), wholeAsInteger: true}
	return p.text(s.avroSource.normal)
}

// normalizeAvro returns the standard spelling, in which the types of references remain names.
func (s *Schema) normalizeAvro() string {
	p := avroPrinter{keyOrder: normalKeyOrder, definitionKeyOrder: normalKeyOrder, defined: s.importedTypes()}
	return p.text(s.avroSource.normal)
}

func (s *Schema) importedTypes() map[*AvroType]bool {
	imported := map[*AvroType]bool{}
	for _, reference := range s.avroReferences {
		for _, t := range reference.defined {
			imported[t] = true
		}
	}
	return imported
}

// outline returns the definition of a named type without documentation, and with only the names of the types that it contains.
func (t *AvroType) outline() string {
	p := avroPrinter{omitDocs: true, wholeAsInteger: true}
	return p.text(t.definition)
}

// quoteJSON returns a decoded value as compact JSON, for a message.
func quoteJSON(value any) string {
	p := avroPrinter{keyOrder: normalKeyOrder}
	return p.text(value)
}

// avroPrinter writes decoded JSON in which an *AvroType stands for each named type.
type avroPrinter struct {
	out                          []byte
	keyOrder, definitionKeyOrder []string
	defined                      map[*AvroType]bool // the types to print by name; nil = all
	wholeAsInteger               bool               // 1.0 is printed as 1
	omitDocs                     bool
}

func (p *avroPrinter) text(value any) string {
	p.print(value, "")
	return string(p.out)
}

func (p *avroPrinter) print(value any, namespace string) {
	switch value := value.(type) {
	case *AvroType:
		p.printNamed(value, namespace)
	case map[string]any:
		p.printObject(value, p.keyOrder, namespace)
	case json.Number:
		p.printNumber(value)
	case []any:
		p.out = append(p.out, '[')
		for i, item := range value {
			if i > 0 {
				p.out = append(p.out, ',')
			}
			p.print(item, namespace)
		}
		p.out = append(p.out, ']')
	default:
		text, _ := json.Marshal(value) // it came from JSON
		p.out = append(p.out, text...)
	}
}

// printNumber rounds a fraction to a double, as Java's parser does.
func (p *avroPrinter) printNumber(number json.Number) {
	value, err := number.Float64()
	switch {
	case number == "-0":
		p.out = append(p.out, '0')
	case err != nil || !strings.ContainsAny(number.String(), ".eE"):
		p.out = append(p.out, number...)
	default:
		start := len(p.out)
		p.print(value, "")
		if !p.wholeAsInteger && !bytes.ContainsAny(p.out[start:], ".e") {
			p.out = append(p.out, ".0"...)
		}
	}
}

func (p *avroPrinter) printNamed(t *AvroType, enclosing string) {
	if t == nil { // it has failed to resolve
		p.print(nil, "")
		return
	}
	if p.defined == nil || p.defined[t] {
		p.print(relativeName(enclosing, t.Name), "")
		return
	}
	p.defined[t] = true
	namespace, _ := splitName(t.Name)
	definition := t.definition
	if namespace != enclosing {
		definition = maps.Clone(definition)
		definition["namespace"] = namespace
	}
	p.printObject(definition, p.definitionKeyOrder, namespace)
}

func (p *avroPrinter) printObject(object map[string]any, first []string, namespace string) {
	rank := func(key string) uint { return uint(slices.Index(first, key)) } // -1 becomes the largest
	byRank := func(a, b string) int { return cmp.Or(cmp.Compare(rank(a), rank(b)), strings.Compare(a, b)) }
	keys := slices.SortedFunc(maps.Keys(object), byRank)
	keys = slices.DeleteFunc(keys, func(key string) bool { return p.omitDocs && key == "doc" })
	p.out = append(p.out, '{')
	for i, key := range keys {
		if i > 0 {
			p.out = append(p.out, ',')
		}
		p.print(key, "")
		p.out = append(p.out, ':')
		p.print(object[key], namespace)
	}
	p.out = append(p.out, '}')
}
