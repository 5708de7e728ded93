package oauthtoken

import (
	"net/http"
	"strings"
	"testing"
	"time"
)

func TestTokenLifetimes(t *testing.T) {
	for value, want := range map[string]time.Duration{"60": time.Minute, `"60"`: time.Minute, "null": assumedLifetime, "1e30": maxLifetime} {
		if _, got, err := parseResponse(http.StatusOK, strings.NewReader(`{"access_token":"t","expires_in":`+value+`}`)); got != want {
			t.Errorf("%s: got %v, %v", value, got, err)
		}
	}
}

func TestResponsesWithoutAUsableToken(t *testing.T) {
	for _, tt := range []struct {
		status     int
		body, want string
	}{
		{400, `{"error":"invalid_scope","error_description":"hunter2"}`, "400, invalid_scope"},
		{500, `{"access_token":"t","error":"hunter2"}`, "500"},
		{308, "", "final URL"},
		{200, `{"access_token":"hunter2\u0001"}`, "valid access_token"},
	} {
		_, _, err := parseResponse(tt.status, strings.NewReader(tt.body))
		if err == nil || !strings.Contains(err.Error(), tt.want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%d %s: got %v", tt.status, tt.body, err)
		}
	}
}
