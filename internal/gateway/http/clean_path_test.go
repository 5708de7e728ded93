package http_test

import (
	"net/http"
	"strings"
	"testing"
)

func TestChangesAreNeverRedirected(t *testing.T) {
	t.Parallel()
	root := startAsRoot(t)
	root.want(200, "POST /streams", `{"name":"s"}`)
	root.want(200, "POST /streams/s/topics", `{"name":"t","partitions_count":1,"compression_algorithm":"none","message_expiry":0,"max_topic_size":0}`)
	for request, want := range map[string]int{
		"DELETE /streams/s/topics/t/consumer-groups/../..":                     400,
		"DELETE /streams/s/topics/../purge":                                    400,
		"DELETE /streams/s/topics/t/./purge":                                   400,
		"DELETE /streams/s/topics//t":                                          400,
		"GET /streams/s/topics/x/../t/messages?consumer_id=1&auto_commit=true": 400,
		"GET //streams/s": http.StatusTemporaryRedirect,
	} {
		method, path, _ := strings.Cut(request, " ")
		r, err := http.NewRequestWithContext(t.Context(), method, root.url+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Authorization", "Bearer "+root.token)
		response, err := root.http.Transport.RoundTrip(r)
		if err != nil {
			t.Fatal(err)
		}
		_ = response.Body.Close()
		if response.StatusCode != want {
			t.Errorf("%s: status %d, want %d", request, response.StatusCode, want)
		}
	}
}
