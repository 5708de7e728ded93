package format

import (
	"encoding/json"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// stringOrComment matches a JSON string, or a comment outside one.
var stringOrComment = regexp.MustCompile(`(?s)"(?:\\.|[^"\\])*"?|//[^\n]*|/\*.*?(?:\*/|\z)`)

// withoutComments blanks the comments that Java's parser allows in an Avro schema. The positions in errors stay valid.
func withoutComments(text string) string {
	if !strings.Contains(text, "//") && !strings.Contains(text, "/*") {
		return text
	}
	return stringOrComment.ReplaceAllStringFunc(text, func(token string) string {
		unclosed := strings.HasPrefix(token, "/*") && !strings.HasSuffix(token[len("/*"):], "*/")
		if token[0] == '"' || unclosed {
			return token
		}
		return strings.Repeat(" ", len(token))
	})
}

// decimalOf returns the parameters of a type that is a valid decimal, and otherwise zeros. The specification ignores an invalid logical
// type, and Kafka Connect writes one for a column such as NUMBER(10,-2).
func decimalOf(node map[string]any) (precision, scale int) {
	precision, scale = intOrZero(node["precision"]), intOrZero(node["scale"])
	if given := node["scale"]; given != nil && given != json.Number(strconv.Itoa(scale)) {
		return 0, 0
	}
	limit := float64(math.MaxInt32)
	if node["type"] == "fixed" {
		limit = min(limit, (8*float64(intOrZero(node["size"]))-1)*math.Log10(2))
	}
	if node["logicalType"] != "decimal" || precision <= 0 || float64(precision) > limit || scale < 0 || scale > precision {
		return 0, 0
	}
	return precision, scale
}

// avroAttributeKinds has the kinds of types to which each standard attribute applies. The namespace is part of the full name.
var avroAttributeKinds = map[string][]string{
	"name": avroNamedKinds, "aliases": avroNamedKinds, "doc": avroNamedKinds, "namespace": nil,
	"fields": {"record"}, "symbols": {"enum"}, "size": {"fixed"}, "items": {"array"}, "values": {"map"},
}

var avroNamedKinds = []string{"record", "enum", "fixed"}

// removeIgnoredAttributes removes from a type what is absent from the text that Java sends or stores for it.
func removeIgnoredAttributes(node map[string]any, kind string) {
	deleteUnlessString(node, "doc")
	for key, value := range node {
		kinds, isStandard := avroAttributeKinds[key]
		if isStandard && !slices.Contains(kinds, kind) || key == "doc" && value == "" {
			delete(node, key)
		}
	}
}

// normalizeField rewrites the attributes of a field as Java's parser reads them.
func normalizeField(node map[string]any, kind string) {
	deleteUnlessString(node, "doc")
	if order, ok := node["order"].(string); ok {
		node["order"] = strings.ToLower(order)
	}
	if node["order"] == "ascending" {
		delete(node, "order")
	}
	if text, ok := node["default"].(string); ok && (kind == "float" || kind == "double") {
		value, err := strconv.ParseFloat(strings.TrimRight(strings.TrimSpace(text), "fFdD"), 64)
		if err == nil && !math.IsNaN(value) && !math.IsInf(value, 0) {
			node["default"] = json.Number(strconv.FormatFloat(value, 'e', -1, 64))
		}
	}
}

func deleteUnlessString(node map[string]any, key string) {
	if _, ok := node[key].(string); !ok {
		delete(node, key)
	}
}
