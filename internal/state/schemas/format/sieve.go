package format

import (
	"slices"
	"strings"
	"unicode"
)

const maxSieveWords = 256

// Sieve has words that every spelling of a schema contains. It spares a search for an equal schema from parsing nearly all others.
// It is for one goroutine.
type Sieve []string

// Sieve returns a new sieve for the schema.
func (s *Schema) Sieve() (words Sieve) {
	separates := func(r rune) bool { return r != '_' && !unicode.IsLetter(r) && !unicode.IsDigit(r) }
	seen := map[string]bool{}
	for word := range strings.FieldsFuncSeq(strings.Join(s.verbatimParts(), " "), separates) {
		if !seen[word] {
			seen[word] = true
			words = append(words, word)
		}
	}
	if len(words) > maxSieveWords { // schemas differ in their names, and versions in their last fields
		words = slices.Delete(words, maxSieveWords/2, len(words)-maxSieveWords/2)
	}
	return words
}

// verbatimParts returns parts of the identity that are neither implied nor taken from a reference.
func (s *Schema) verbatimParts() []string {
	switch {
	case s.Protobuf != nil:
		return s.protobufVerbatimParts()
	case s.Avro != nil:
		return s.avroVerbatimParts()
	}
	return s.jsonVerbatimParts()
}

// Excludes reports whether a text certainly has another identity. The text must not be a descriptor.
func (s Sieve) Excludes(text string) bool {
	for i, word := range s {
		if !strings.Contains(text, word) {
			s[0], s[i] = word, s[0]              // the next text probably lacks it too
			return !strings.Contains(text, `\u`) // an escape can spell any letter
		}
	}
	return false
}
