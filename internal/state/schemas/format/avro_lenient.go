package format

import (
	"encoding/json"
	"math"
	"regexp"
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

// maxPrecision is the library's limit for a decimal.
const maxPrecision = 1 << 16

// decimalOf returns the parameters of a type that is a valid decimal, and otherwise zeros. The specification ignores an invalid logical
// type, and Kafka Connect writes one for a column such as NUMBER(10,-2).
func decimalOf(node map[string]any) (precision, scale int) {
	precision, scale = intOrZero(node["precision"]), intOrZero(node["scale"])
	if given := node["scale"]; given != nil && given != json.Number(strconv.Itoa(scale)) {
		return 0, 0
	}
	limit := float64(maxPrecision)
	if node["type"] == "fixed" {
		limit = min(limit, (8*float64(intOrZero(node["size"]))-1)*math.Log10(2))
	}
	if node["logicalType"] != "decimal" || precision <= 0 || float64(precision) > limit || scale < 0 || scale > precision {
		return 0, 0
	}
	return precision, scale
}

// removeInvalidDecimal leaves the underlying type.
func removeInvalidDecimal(node map[string]any) {
	if precision, _ := decimalOf(node); precision > 0 || node["logicalType"] != "decimal" {
		return
	}
	for _, key := range []string{"logicalType", "precision", "scale"} {
		delete(node, key)
	}
}
