package principal

import (
	"encoding/asn1"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// keywords are the attribute types that RFC 2253 names. All others are written as numbers.
var keywords = map[string]string{
	"2.5.4.3": "CN", "2.5.4.6": "C", "2.5.4.7": "L", "2.5.4.8": "ST", "2.5.4.9": "STREET", "2.5.4.10": "O", "2.5.4.11": "OU",
	"0.9.2342.19200300.100.1.25": "DC", "0.9.2342.19200300.100.1.1": "UID",
}

type attribute struct {
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue
}

// attributeSET is a relative distinguished name. Package asn1 takes the suffix for the type of the encoding.
type attributeSET []attribute

// Subject formats a distinguished name in DER as Java's X500Principal.getName does (RFC 2253). The String methods of package pkix differ:
// they reorder attributes, know other keywords, and encode unknown attributes again.
func Subject(der []byte) (string, error) {
	var names []attributeSET
	if rest, err := asn1.Unmarshal(der, &names); err != nil {
		return "", fmt.Errorf("malformed subject: %w", err)
	} else if len(rest) > 0 {
		return "", errors.New("malformed subject: trailing bytes")
	}
	var parts []string
	for _, name := range slices.Backward(names) {
		var attributes []string
		for _, a := range name {
			attributes = append(attributes, a.format())
		}
		parts = append(parts, strings.Join(attributes, "+"))
	}
	return strings.Join(parts, ","), nil
}

func (a *attribute) format() string {
	keyword, named := keywords[a.Type.String()]
	if !named {
		keyword = a.Type.String()
	} else if text, ok := decodeString(&a.Value); ok {
		return keyword + "=" + escapeValue(text)
	}
	return keyword + "=#" + hex.EncodeToString(a.Value.FullBytes)
}

// decodeString fails for a value that is not a valid string. Replacement characters would give different subjects the same text.
func decodeString(v *asn1.RawValue) (text string, ok bool) {
	if v.Class != asn1.ClassUniversal || v.IsCompound {
		return "", false
	}
	switch v.Tag {
	case asn1.TagUTF8String, asn1.TagPrintableString, asn1.TagIA5String, asn1.TagGeneralString:
		return string(v.Bytes), utf8.Valid(v.Bytes)
	case asn1.TagT61String: // in practice Latin-1
		letters := make([]rune, len(v.Bytes))
		for i, b := range v.Bytes {
			letters[i] = rune(b)
		}
		return string(letters), true
	case asn1.TagBMPString:
		units := make([]uint16, len(v.Bytes)/2)
		for i := range units {
			units[i] = binary.BigEndian.Uint16(v.Bytes[2*i:])
		}
		letters := utf16.Decode(units)
		return string(letters), len(v.Bytes)%2 == 0 && slices.Equal(utf16.Encode(letters), units)
	}
	return "", false
}

// escapeValue escapes more than RFC 2253 requires, as Java does: every = and #, and all spaces and carriage returns at either end.
func escapeValue(text string) string {
	const blanks = " \r"
	first, end := len(text)-len(strings.TrimLeft(text, blanks)), len(strings.TrimRight(text, blanks))
	var b strings.Builder
	for i, r := range text {
		if r == 0 {
			b.WriteString(`\00`)
			continue
		}
		if i < first || i >= end || strings.ContainsRune(`,=+<>#;"\`, r) {
			b.WriteByte('\\')
		}
		b.WriteRune(r)
	}
	return b.String()
}
