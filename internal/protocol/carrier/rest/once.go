package rest

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strings"
)

// onceKey marks the context of a request that must not be repeated.
type onceKey struct{}

func sendOnce(ctx context.Context) context.Context { return context.WithValue(ctx, onceKey{}, true) }

// onceTransport keeps net/http from repeating a marked GET, such as a poll with auto-commit, when a reused connection breaks.
type onceTransport struct{ http.RoundTripper }

// RoundTrip gives such a request an empty body that cannot be rewound. Nothing of it is transmitted.
func (t onceTransport) RoundTrip(q *http.Request) (*http.Response, error) {
	if q.Method == http.MethodGet && q.Context().Value(onceKey{}) != nil {
		q = q.Clone(q.Context())
		q.Body, q.GetBody = io.NopCloser(strings.NewReader("")), nil
	}
	return t.RoundTripper.RoundTrip(q)
}

// fromNode reports whether an error response has the API's format. Any other comes from a proxy, which may have lost the node's response.
func fromNode(answer []byte) bool {
	var b struct {
		ID   uint32
		Code string
	}
	return json.Unmarshal(answer, &b) == nil && b.ID != 0 && b.Code != ""
}
