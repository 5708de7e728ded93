package registryclient

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/config"
)

func TestAliasesOfLargeSchemas(t *testing.T) {
	var all []listed
	for i := range 20 {
		all = append(all, listed{Version{Subject: fmt.Sprint("s", i), Version: 1, Schema: strings.Repeat("x", 1<<20)}, []string{"alias"}})
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		offset, _ := strconv.Atoi(r.FormValue("offset"))
		limit, _ := strconv.Atoi(r.FormValue("limit"))
		_ = json.NewEncoder(w).Encode(all[offset:min(offset+limit, len(all))]) // the client stops reading a large response
	}))
	defer server.Close()
	r, err := New(config.SchemaRegistry{URL: server.URL, Timeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if aliases, err := r.Aliases(t.Context()); err != nil || len(aliases) != len(all) {
		t.Errorf("got %d aliases, error %v", len(aliases), err)
	}
}
