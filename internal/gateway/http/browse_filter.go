package http

import (
	"bytes"
	"encoding/hex"

	"github.com/whippetmq/whippet/internal/protocol/recordview"
)

// searchFilter is the conditions of a search.
type searchFilter struct {
	text   []byte // that a message must contain; empty = any will do
	record recordview.Filter

	binary      []byte // the text read as hexadecimal digits, which may occur instead; nil = it may not
	explicitHex bool
}

// searchFilter reads the filters of the query.
func (c *call) searchFilter() (f searchFilter) {
	f.text = []byte(c.values.Get("text"))
	f.record.AlsoHex = c.boolQuery("also_hex", false)
	if c.values.Has("hex") {
		f.text = c.hexQuery("hex")
		f.binary, f.explicitHex = f.text, true
	} else if f.record.AlsoHex {
		f.binary, f.explicitHex = recordview.ParseHex(string(f.text))
	}
	add := func(name string, condition func(string) error, specs ...string) {
		for _, spec := range specs {
			if err := condition(spec); err != nil {
				c.badRequest("%s: %v", name, err)
			}
		}
	}
	add("key", f.record.AddKey, c.values["key"]...)
	if c.values.Has("key_hex") {
		add("key_hex", f.record.AddKey, string(c.hexQuery("key_hex")))
	}
	add("header", f.record.AddHeader, c.values["header"]...)
	add("field", f.record.AddField, c.values["field"]...)
	return f
}

func (c *call) hexQuery(name string) []byte {
	b, err := hex.DecodeString(c.values.Get(name))
	if err != nil {
		c.badRequest("%s must be an even number of hexadecimal digits, got %q", name, c.values.Get(name))
	}
	return b
}

func (f *searchFilter) empty() bool { return len(f.text) == 0 && f.record.Empty() }

// match reports whether a record meets all conditions.
func (f *searchFilter) match(r *recordview.Record) bool { return f.hasText(r) && f.record.Match(r) }

// hasText searches the key, the value and the headers. It ignores the stored message, whose internal headers and framing no user sees.
func (f *searchFilter) hasText(r *recordview.Record) bool {
	if f.occursIn(r.ValueField) || f.occursIn(r.KeyField) {
		return true
	}
	for h := range r.Headers {
		if f.occursIn(recordview.Field{Data: h.Name, Format: recordview.Text, Text: h.Name}) || f.occursIn(recordview.HeaderField(h)) {
			return true
		}
	}
	return false
}

// occursIn searches the text of a field, or its bytes if it has no text or the search is explicitly for bytes.
func (f *searchFilter) occursIn(field recordview.Field) bool {
	shown, binary := field.Text, field.Format == recordview.Bytes
	if binary {
		shown = field.Data
	}
	return bytes.Contains(shown, f.text) || f.binary != nil && (binary || f.explicitHex) && bytes.Contains(field.Data, f.binary)
}
