package schemas

import (
	"crypto/md5"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// GUID is the name of a schema in the header of a record.
type GUID [md5.Size]byte

// ParseGUID reads a GUID, with or without hyphens.
func ParseGUID(text string) (GUID, error) {
	raw, err := hex.DecodeString(strings.ReplaceAll(text, "-", ""))
	if err != nil || len(raw) != md5.Size {
		return GUID{}, fmt.Errorf("invalid GUID %.40q: expected 32 hexadecimal digits", text)
	}
	return GUID(raw), nil
}

func (g GUID) String() string {
	return fmt.Sprintf("%x-%x-%x-%x-%x", g[:4], g[4:6], g[6:8], g[8:10], g[10:])
}

// hashes are the GUIDs that derive from a definition. They differ only if it has metadata or rules.
type hashes struct {
	// standard is the one that Confluent's server assigns, and that its Java client computes if a reply has none.
	standard GUID
	// legacy is the one that versions before 0.6.0 assign. It hashes the metadata and the rules as JSON.
	legacy GUID
}

func (h hashes) include(guid GUID) bool { return guid == h.standard || guid == h.legacy }

func hashesOf(d *Definition) hashes {
	content := append(make([]byte, 0, 4096), d.Text...) // usually on the stack
	for _, r := range d.References {
		content = binary.BigEndian.AppendUint32(append(content, r.Name+r.Subject...), uint32(r.Version))
	}
	if d.Metadata == "" && d.RuleSet == "" {
		sum := GUID(md5.Sum(content))
		return hashes{sum, sum}
	}
	legacy := md5.Sum(append(content, pruned(d.Metadata.members())+pruned(d.RuleSet.members())...))
	return hashes{standard: md5.Sum(appendContract(content, d)), legacy: legacy}
}

// appendContract appends what Confluent's server hashes of metadata and rules. A byte marks each object that is present.
func appendContract(content []byte, d *Definition) []byte {
	if d.Metadata != "" {
		content = appendMembers(append(content, 1), standardMetadata(d.Metadata.members()), "tags", "properties", "sensitive")
	}
	if d.RuleSet != "" {
		set := standardRuleSet(d.RuleSet.members())
		content = append(content, 1)
		for _, rule := range rulesOf(set) {
			content = appendMembers(content, rule, "name", "doc", "kind", "mode", "type", "tags", "params", "expr", "onSuccess", "onFailure")
			if rule["disabled"] == true {
				content = append(content, 1)
			}
		}
		content = appendMembers(content, set, "enableAt")
	}
	return content
}

func appendMembers(content []byte, object map[string]any, names ...string) []byte {
	for _, name := range names {
		content = appendStrings(content, object[name])
	}
	return content
}

// appendStrings appends all strings of a value, including its keys, without separators.
func appendStrings(content []byte, value any) []byte {
	for _, name := range slices.Sorted(maps.Keys(objectIn(value))) {
		content = appendStrings(append(content, name...), objectIn(value)[name])
	}
	for _, item := range listIn(value) {
		content = appendStrings(content, item)
	}
	return append(content, textIn(value)...)
}
