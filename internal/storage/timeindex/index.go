package timeindex

import (
	"math"
	"slices"
	"sort"
	"sync"

	"github.com/whippetmq/whippet/internal/base/scale"
)

// Special values of Span.Newest.
const (
	None    int64 = -1            // no record has a timestamp
	Unknown int64 = math.MaxInt64 // the records must be read
)

// maxSpans bounds an index at 320 KiB.
const maxSpans = 8192

// SpanBytes is how much of the log a span covers until the index is full.
func SpanBytes() int64 { return int64(scale.TimeSpanBytes.Or(1 << 20)) }

// Span describes the offsets from First up to End.
type Span struct {
	First, End uint64
	Newest     int64 // no record has a higher timestamp
	Bytes      int64 // an estimate of the records' size
	Loose      bool  // reading the records may lower Newest
}

// Unread returns a span of which nothing is known.
func Unread(first, end uint64, bytes int64) Span { return Span{first, end, Unknown, bytes, true} }

func (s *Span) extend(next *Span) {
	s.End, s.Newest, s.Bytes, s.Loose = next.End, max(s.Newest, next.Newest), s.Bytes+next.Bytes, s.Loose || next.Loose
}

// Index is safe for concurrent use. The zero value is empty.
type Index struct {
	mu      sync.Mutex
	spans   []Span // adjacent, and none is empty
	unsaved int64
}

// Append adds the offsets that follow the index. If some are missing in between, they become part of the span, which is then unread.
func (x *Index) Append(s Span) {
	x.mu.Lock()
	defer x.mu.Unlock()
	n := len(x.spans)
	if n > 0 && x.spans[n-1].End != s.First {
		s = Unread(x.spans[n-1].End, s.End, s.Bytes)
	}
	if s.First >= s.End {
		return
	}
	x.unsaved += s.Bytes
	if n > 0 && x.spans[n-1].Bytes+s.Bytes <= SpanBytes() {
		x.spans[n-1].extend(&s)
		return
	}
	x.spans = append(x.spans, s)
	x.limitSize()
}

// Refine stores the result of reading all records of a range, if that begins in a loose span.
func (x *Index) Refine(s Span) {
	x.mu.Lock()
	defer x.mu.Unlock()
	lo := x.find(s.First)
	if s.First >= s.End || lo == len(x.spans) || s.First < x.spans[lo].First || !x.spans[lo].Loose {
		return
	}
	s.End = min(s.End, x.spans[len(x.spans)-1].End)
	hi := x.find(s.End - 1)
	before, after := x.spans[lo], x.spans[hi]
	before.End, after.First = s.First, s.End
	parts := slices.DeleteFunc([]Span{before, s, after}, func(s Span) bool { return s.First == s.End })
	x.spans = slices.Replace(x.spans, lo, hi+1, parts...)
	x.unsaved += s.Bytes
	x.limitSize()
}

// Loosen records that compaction has deleted some records below an offset.
func (x *Index) Loosen(below uint64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for i := 0; i < len(x.spans) && x.spans[i].First < below; i++ {
		x.spans[i].Loose = true
		x.unsaved += x.spans[i].Bytes
	}
}

// Trim drops the spans that are entirely below an offset.
func (x *Index) Trim(below uint64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.spans = slices.Delete(x.spans, 0, x.find(below))
}

// Spans returns adjacent spans that cover exactly the offsets from start up to end. The caller owns them.
func (x *Index) Spans(start, end uint64) []Span {
	x.mu.Lock()
	defer x.mu.Unlock()
	known := x.spans[x.find(start):]
	spans := make([]Span, 0, len(known))
	add := func(s Span) {
		if s.First, s.End = start, min(s.End, end); s.First < s.End {
			spans, start = append(spans, s), s.End
		}
	}
	for _, s := range known {
		add(Unread(start, s.First, 0))
		add(s)
	}
	add(Unread(start, end, 0))
	return spans
}

// NextLoose returns the first loose range from an offset on. It omits a last span that is not full, which appends would loosen again.
func (x *Index) NextLoose(from uint64) (first, end uint64, ok bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for i := x.find(from); i < len(x.spans); i++ {
		if s := x.spans[i]; s.Loose && (i < len(x.spans)-1 || s.Bytes >= SpanBytes()) {
			return max(s.First, from), s.End, true
		}
	}
	return 0, 0, false
}

// Unsaved returns the size of the records whose spans have changed since the index was last saved.
func (x *Index) Unsaved() int64 {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.unsaved
}

// MarkSaved takes the value that Unsaved had before the index was encoded.
func (x *Index) MarkSaved(bytes int64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.unsaved -= bytes
}

// find returns the position of the first span that ends after an offset.
func (x *Index) find(offset uint64) int {
	return sort.Search(len(x.spans), func(i int) bool { return x.spans[i].End > offset })
}

// limitSize joins small neighbours in a full index. Afterwards any two neighbours exceed three times the former average, so at most about
// two thirds are left. Loose and exact spans are joined only if nothing else helps, since the exact one must then be read again.
func (x *Index) limitSize() {
	most := scale.TimeSpans.Or(maxSpans)
	if len(x.spans) <= most {
		return
	}
	var total int64
	for i := range x.spans {
		total += x.spans[i].Bytes
	}
	limit := 3 * total / int64(len(x.spans))
	x.joinIf(func(a, b Span) bool { return a.Bytes+b.Bytes <= limit && a.Loose == b.Loose })
	if len(x.spans) > most*3/4 {
		x.joinIf(func(a, b Span) bool { return a.Bytes+b.Bytes <= limit })
	}
}

func (x *Index) joinIf(fit func(a, b Span) bool) {
	joined := x.spans[:1]
	for _, s := range x.spans[1:] {
		if last := &joined[len(joined)-1]; fit(*last, s) {
			last.extend(&s)
		} else {
			joined = append(joined, s)
		}
	}
	x.spans = joined
}
