package kafka

// putBounded sets a key in a map of at most limit entries, which it creates if it is nil. It makes room by dropping random other entries,
// so that most last until they are needed.
func putBounded[K comparable, V any](m map[K]V, limit int, key K, value V) map[K]V {
	if m == nil {
		m = map[K]V{}
	}
	delete(m, key)
	if len(m) >= limit {
		for other := range m {
			delete(m, other)
			if len(m) < limit {
				break
			}
		}
	}
	m[key] = value
	return m
}
