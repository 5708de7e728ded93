package architecture

import (
	"regexp"
	"strings"
	"testing"
)

// By default a client follows any redirect: it turns a change into a GET, and takes secrets out of TLS.
func TestHTTPClientsShareTheRedirectRule(t *testing.T) {
	exceptions := map[string]bool{
		"internal/base/httpclient/httpclient.go": true,
		"objstore/s3/client.go":                  true, // it is below base, and follows no redirect
	}
	client := regexp.MustCompile(`[^*]\bhttp\.Client\b|\bhttp\.(DefaultClient|Get|Head|Post|PostForm)\b|\bCheckRedirect\b`)
	for _, file := range files(t, ".go") {
		forTests := strings.HasSuffix(file, "_test.go") || directoryOf(file, "test", "examples", "internal/testkit") != ""
		if forTests || exceptions[file] {
			continue
		}
		if found := client.Find(read(t, file)); found != nil {
			t.Errorf("%s has %q: use httpclient.New", file, found)
		}
	}
}
