package kafkadiff

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// absent is the value of a field that only the other answer has.
const absent = "absent"

func (a answer) value(field string) string {
	if value, ok := a[field]; ok {
		return value
	}
	return absent
}

func (a answer) String() string {
	var b strings.Builder
	for _, field := range slices.Sorted(maps.Keys(a)) {
		fmt.Fprintf(&b, "    %s = %s\n", field, a[field])
	}
	return b.String()
}

// mismatch is a field in which the answers to the last of some steps differ.
type mismatch struct {
	steps                 sequence
	field, kafka, whippet string
	given                 answer // all of Kafka's answer
}

func (m *mismatch) String() string {
	return fmt.Sprintf("%s\nKafka:   %s\nWhippet: %s\nSteps:   %s", m.field, m.kafka, m.whippet, m.steps)
}

func (m *mismatch) isErrorCode() bool { return strings.HasSuffix(m.field, ".ErrorCode") }

var listKey = regexp.MustCompile(`\[[^]]*]`)

// kind is equal for mismatches that probably have one cause. Shrinking preserves it.
func (m *mismatch) kind() string {
	kind := listKey.ReplaceAllString(m.field, "")
	if m.isErrorCode() {
		kind += " " + m.kafka + " " + m.whippet
	}
	return kind
}

// differingFields omits those that follow from a different error code. A failure is never equal to another.
func differingFields(kafka, whippet answer) []string {
	if kafka[failed] != "" || whippet[failed] != "" {
		return []string{failed}
	}
	both := maps.Clone(kafka)
	maps.Copy(both, whippet)
	differing := slices.DeleteFunc(slices.Sorted(maps.Keys(both)), func(f string) bool { return kafka.value(f) == whippet.value(f) })
	for _, code := range slices.Clone(differing) {
		if parent, ok := strings.CutSuffix(code, ".ErrorCode"); ok {
			differing = slices.DeleteFunc(differing, func(f string) bool { return f != code && strings.HasPrefix(f, parent+".") })
		}
	}
	return differing
}

// verdict is the result of comparing a sequence.
type verdict struct {
	compared int       // steps
	allowed  []string  // the subjects of the listed differences that occurred
	unlisted *mismatch // of the first step that has any; preferably an error code
}

// compare stops at an unlisted difference, and after a listed one that leaves the servers in different states.
func (t table) compare(q sequence, kafka, whippet []answer) (v verdict) {
	for i := range q {
		v.compared++
		for _, field := range differingFields(kafka[i], whippet[i]) {
			m := &mismatch{q[:i+1], field, kafka[i].value(field), whippet[i].value(field), kafka[i]}
			subject, r := t.find(m)
			if r == nil {
				if v.unlisted == nil || m.isErrorCode() && !v.unlisted.isErrorCode() {
					v.unlisted = m
				}
				continue
			}
			if v.allowed = append(v.allowed, subject); r.Diverges { // which also explains the step's other fields
				v.unlisted = nil
				return v
			}
		}
		if v.unlisted != nil {
			break
		}
	}
	return v
}
