package record

// IsPlainPacked reports whether b begins with the header of a packed record that is not encrypted.
func IsPlainPacked(b []byte) bool {
	return len(b) >= HeaderSize && !hasControlMarker(b) && le.Uint32(b[offStampKind:]) == stampPacked
}

// TakePacked moves past a run of unencrypted packed records of at most maxLength bytes, for as long as take accepts them. Each is valid
// during that call only. It checks all that Peek and VerifyBody check, but decodes no Header, which costs more than a small record's
// checksums. It stops before any other record, also an invalid or unreadable one, which Peek and Read then report.
func (s *Scanner) TakePacked(maxLength int, take func(record []byte) bool) {
	for st := &s.State; s.Chained && !s.OffsetUnknown && s.End-st.Pos >= HeaderSize; {
		b, err := s.fill(HeaderSize)
		if err != nil || !IsPlainPacked(b) {
			return
		}
		length, term, chain := le.Uint64(b[offBatchLength:]), le.Uint64(b[offTerm:]), le.Uint64(b[offChainAfter:])
		if length > uint64(maxLength) || le.Uint64(b[offIndex:]) != st.Index+1 || BaseOffset(b) != st.Offset || MessageCount(b) == 0 ||
			term < st.Term || le.Uint64(b[offChainBefore:]) != st.Chain || chainHash(st.Chain, b[:offChainAfter]) != chain {
			return
		}
		if b, err = s.fill(int64(length)); err != nil {
			return
		}
		if _, valid := VerifyPacked(b); !valid || !take(b) {
			return
		}
		st.Index, st.Term, st.Chain, st.Sealed, st.Pos = st.Index+1, term, chain, false, st.Pos+int64(length)
		st.Offset, st.Timestamp = st.Offset+uint64(MessageCount(b)), max(st.Timestamp, BaseTimestamp(b))
	}
}
