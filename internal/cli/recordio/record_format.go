package recordio

import (
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/whippetmq/whippet/internal/protocol/recordview"
)

// RecordFormat is a parsed --format of "topic consume" or "topic produce".
type RecordFormat []FormatPart

// FormatPart is a literal text, or a verb such as %v{hex}.
type FormatPart struct {
	Verb   byte   // 0 for a literal
	Text   string // the literal, or the verb's modifier
	nested RecordFormat
}

// formatVerbs has the modifiers of each verb. %h takes a format instead.
type formatVerbs map[byte][]string

var (
	encodings   = []string{"hex", "base64"}
	OutputVerbs = formatVerbs{
		'k': {"hex", "base64", "raw"}, 'v': {"hex", "base64", "raw"}, 'd': {"rfc3339"},
		'K': nil, 'V': nil, 't': nil, 'p': nil, 'o': nil, 'h': nil, 'H': nil,
	}
	headerVerbs = formatVerbs{'k': encodings, 'v': encodings, 'K': nil, 'V': nil}
	inputVerbs  = formatVerbs{'k': encodings, 'v': encodings, 'p': nil}

	formatToken = regexp.MustCompile(`(?s)^(?:\\(?:[ntr\\]|x[0-9a-fA-F]{2})|%[%{}]|%[a-zA-Z](?:\{((?:[^{}]|\{[^{}]*\})*)\})?|[^%\\]+)`)
)

func ParseFormat(text string, verbs formatVerbs) (f RecordFormat, err error) {
	for text != "" {
		m := formatToken.FindStringSubmatch(text)
		if m == nil {
			return nil, fmt.Errorf(`invalid %.2q: write %%%% for a percent sign, and \n, \t, \r, \\ or \xNN for a byte`, text)
		}
		token, part := m[0], FormatPart{Text: m[0]}
		text = text[len(token):]
		switch {
		case token[0] == '\\':
			part.Text, _ = strconv.Unquote(`"` + token + `"`) // the pattern admits only valid escapes
		case token[0] == '%' && strings.Contains("%{}", token[1:2]):
			part.Text = token[1:]
		case token[0] == '%':
			if part, err = parseVerb(token[1], m[1], verbs); err != nil {
				return nil, err
			}
		}
		if last := len(f) - 1; last >= 0 && part.Verb == 0 && f[last].Verb == 0 {
			f[last].Text += part.Text
		} else {
			f = append(f, part)
		}
	}
	return f, nil
}

func parseVerb(verb byte, modifier string, verbs formatVerbs) (part FormatPart, err error) {
	part = FormatPart{Verb: verb, Text: strings.ToLower(modifier)}
	switch modifiers, known := verbs[verb]; {
	case !known:
		err = fmt.Errorf("%%%c is not supported here", verb)
	case verb == 'h' && modifier == "":
		err = fmt.Errorf("%%h needs the format of a header, such as %%h{%%k=%%v }")
	case verb == 'h':
		part.nested, err = ParseFormat(modifier, headerVerbs)
	case modifier != "" && !slices.Contains(modifiers, part.Text):
		err = fmt.Errorf("%%%c has no modifier {%s}; it has %v", verb, modifier, modifiers)
	}
	return part, err
}

func (f RecordFormat) Has(verb byte) bool {
	return slices.ContainsFunc(f, func(p FormatPart) bool { return p.Verb == verb })
}

// Consumed is a record with its position.
type Consumed struct {
	recordview.Record
	Topic     string
	Partition uint32
	Offset    uint64
}

// Append formats a record. escape is applied to the record's own text.
func (f RecordFormat) Append(dst []byte, r *Consumed, escape func([]byte) []byte) []byte {
	for _, part := range f {
		switch part.Verb {
		case 0:
			dst = append(dst, part.Text...)
		case 'k':
			dst = appendField(dst, &r.KeyField, part.Text, escape)
		case 'v':
			dst = appendField(dst, &r.ValueField, part.Text, escape)
		case 'K':
			dst = appendLength(dst, r.KeyField.Data)
		case 'V':
			dst = appendLength(dst, r.ValueField.Data)
		case 't':
			dst = append(dst, r.Topic...)
		case 'p':
			dst = strconv.AppendUint(dst, uint64(r.Partition), 10)
		case 'o':
			dst = strconv.AppendUint(dst, r.Offset, 10)
		case 'd':
			if part.Text == "" {
				dst = strconv.AppendInt(dst, r.Timestamp, 10)
			} else {
				dst = time.UnixMilli(r.Timestamp).UTC().AppendFormat(dst, "2006-01-02T15:04:05.000Z")
			}
		case 'H':
			dst = strconv.AppendInt(dst, int64(len(slices.Collect(r.Headers))), 10)
		case 'h':
			for h := range r.Headers {
				header := Consumed{Record: recordview.Record{KeyField: recordview.Plain(h.Name), ValueField: recordview.HeaderField(h)}}
				dst = part.nested.Append(dst, &header, escape)
			}
		}
	}
	return dst
}

func appendField(dst []byte, f *recordview.Field, modifier string, escape func([]byte) []byte) []byte {
	switch {
	case modifier == "hex":
		return hex.AppendEncode(dst, f.Data)
	case modifier == "base64":
		return base64.StdEncoding.AppendEncode(dst, f.Data)
	case modifier == "raw" || f.Format == recordview.Bytes:
		return append(dst, escape(f.Data)...)
	}
	return append(dst, escape(f.Text)...)
}

func appendLength(dst, data []byte) []byte {
	if data == nil {
		return append(dst, "-1"...)
	}
	return strconv.AppendInt(dst, int64(len(data)), 10)
}

// Cause drops the function's name that strconv puts in front of its errors.
func Cause(err error) error {
	var ne *strconv.NumError
	if errors.As(err, &ne) {
		return fmt.Errorf("%q: %w", ne.Num, ne.Err)
	}
	return err
}
