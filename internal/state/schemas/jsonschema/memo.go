package jsonschema

// memo caches the results of a recursive comparison. One that is in progress is assumed to succeed, which ends the recursion.
type memo[K comparable] struct {
	results   map[K]*result
	succeeded []K
}

type result struct {
	violations []Violation
	used       bool
}

func (m *memo[K]) get(key K, compute func() []Violation) []Violation {
	if r := m.results[key]; r != nil {
		r.used = true
		return r.violations
	}
	if m.results == nil {
		m.results = map[K]*result{}
	}
	r, before := &result{}, len(m.succeeded)
	m.results[key] = r
	if r.violations = compute(); len(r.violations) == 0 {
		m.succeeded = append(m.succeeded, key)
	} else if r.used { // the successes since then may rest on the wrong assumption
		for _, dependent := range m.succeeded[before:] {
			delete(m.results, dependent)
		}
		m.succeeded = m.succeeded[:before]
	}
	return r.violations
}
