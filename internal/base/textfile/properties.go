package textfile

import (
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"
)

// Property is an entry of a .properties file.
type Property struct {
	Key string
	// Value is what Java reads, with escapes resolved. Raw is what librdkafka reads, which has no escapes. Both are trimmed.
	Value, Raw string
}

// Properties parses the format of java.util.Properties, in which Kafka's brokers and clients are configured.
func Properties(document []byte) (entries []Property) {
	lines := strings.Split(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(document)), "\n")
	for i := 0; i < len(lines); i++ {
		line := strings.TrimLeftFunc(lines[i], unicode.IsSpace)
		if line == "" || line[0] == '#' || line[0] == '!' {
			continue
		}
		var joined strings.Builder
		for continues(line) && i+1 < len(lines) {
			joined.WriteString(line[:len(line)-1])
			i++
			line = strings.TrimLeftFunc(lines[i], unicode.IsSpace)
		}
		key, raw := joined.String()+line, ""
		if end := strings.IndexFunc(key, func(r rune) bool { return r == '=' || r == ':' || unicode.IsSpace(r) }); end >= 0 {
			key, raw = key[:end], strings.TrimSpace(key[end:])
		}
		if strings.HasPrefix(raw, "=") || strings.HasPrefix(raw, ":") {
			raw = strings.TrimSpace(raw[1:])
		}
		entries = append(entries, Property{Key: key, Value: unescape(raw), Raw: raw})
	}
	return entries
}

// continues reports whether a line ends with a backslash that is not itself escaped.
func continues(line string) bool { return (len(line)-len(strings.TrimRight(line, `\`)))%2 == 1 }

func unescape(raw string) string {
	var text []uint16 // \u escapes are UTF-16
	for rest := []rune(raw); len(rest) > 0; rest = rest[1:] {
		r := rest[0]
		if r == '\\' && len(rest) > 1 {
			rest = rest[1:]
			r = rest[0]
			if i := strings.IndexRune("tnrf", r); i >= 0 {
				r = rune("\t\n\r\f"[i])
			} else if r == 'u' && len(rest) > 4 {
				if unit, err := strconv.ParseUint(string(rest[1:5]), 16, 16); err == nil {
					text, rest = append(text, uint16(unit)), rest[4:]
					continue
				}
			}
		}
		text = utf16.AppendRune(text, r)
	}
	return string(utf16.Decode(text))
}
