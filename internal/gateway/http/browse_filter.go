package http

import (
	"bytes"
	"encoding/hex"

	"github.com/whippetmq/whippet/internal/protocol/recordview"
	"github.com/whippetmq/whippet/wire"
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

// match reports whether a message meets all conditions. The text may be in its stored bytes, or in its decoded key or value.
func (f *searchFilter) match(m *wire.MessageView, r *recordview.Record) bool {
	decodedHasText := func(field *recordview.Field) bool { return field.HasSchema() && bytes.Contains(field.Text, f.text) }
	hasText := bytes.Contains(m.Payload, f.text) || bytes.Contains(m.HeadersBytes, f.text) ||
		decodedHasText(&r.KeyField) || decodedHasText(&r.ValueField)
	return (hasText || f.hasBinary(m, r)) && f.record.Match(r)
}

func (f *searchFilter) hasBinary(m *wire.MessageView, r *recordview.Record) bool {
	if f.explicitHex {
		return bytes.Contains(m.Payload, f.binary) || bytes.Contains(m.HeadersBytes, f.binary)
	}
	shows := func(field *recordview.Field) bool {
		return field.Format == recordview.Bytes && bytes.Contains(field.Data, f.binary)
	}
	return f.binary != nil && (shows(&r.KeyField) || shows(&r.ValueField))
}
