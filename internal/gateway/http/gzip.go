package http

import (
	"bytes"
	"net/http"
	"strconv"
	"strings"
	"sync"

	"github.com/klauspost/compress/gzip"
)

// minCompressed is the size below which compressing a response saves too little.
const minCompressed = 4 << 10

var gzipWriters = sync.Pool{New: func() any {
	z, _ := gzip.NewWriterLevel(nil, gzip.BestSpeed) // the level is valid
	return z
}}

// acceptsGzip reports whether a request's Accept-Encoding names gzip with a weight above 0.
func acceptsGzip(r *http.Request) bool {
	for coding := range strings.SplitSeq(strings.ToLower(r.Header.Get("Accept-Encoding")), ",") {
		if name, weight, weighted := strings.Cut(strings.ReplaceAll(coding, " ", ""), ";q="); name == "gzip" {
			q, _ := strconv.ParseFloat(weight, 64) // a malformed weight counts as 0
			return !weighted || q > 0
		}
	}
	return false
}

// compress returns the body to send, and sets the headers that describe its encoding. It applies only to GET, because the responses to
// other methods may hold credentials or be on a consumer's data path.
func compress(h http.Header, r *http.Request, body []byte) []byte {
	if r.Method != http.MethodGet || len(body) < minCompressed {
		return body
	}
	h.Add("Vary", "Accept-Encoding")
	if !acceptsGzip(r) {
		return body
	}
	var packed bytes.Buffer
	z := gzipWriters.Get().(*gzip.Writer)
	defer gzipWriters.Put(z)
	z.Reset(&packed)
	_, _ = z.Write(body) // writing to memory cannot fail
	_ = z.Close()
	h.Set("Content-Encoding", "gzip")
	return packed.Bytes()
}
