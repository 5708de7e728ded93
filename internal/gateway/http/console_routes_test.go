package http_test

import (
	"compress/gzip"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// searchAll follows a search to its end, because a page may end early on a busy machine. cursor is from or before.
func (c *caller) searchAll(request, cursor string, start uint64) string {
	c.t.Helper()
	var offsets []string
	for next, more := start, true; more; {
		var page string
		page, next, more = c.want(200, fmt.Sprintf("%s&%s=%d", request, cursor, next), "").found()
		offsets = append(offsets, strings.Fields(page)...)
	}
	return strings.Join(offsets, " ")
}

func TestSearchIgnoresTheStoredForm(t *testing.T) {
	t.Parallel()
	root, kafka := startWithKafka(t, 1)
	if err := kafka.ProduceSync(t.Context(),
		&kgo.Record{Topic: "t", Key: []byte("one"), Value: []byte("tea"), Headers: []kgo.RecordHeader{{Key: "via", Value: []byte("web")}}},
		&kgo.Record{Topic: "t", Key: []byte("gone")},
		&kgo.Record{Topic: "t", Key: []byte(strings.Repeat("long", 100)), Value: []byte("in an envelope")},
		&kgo.Record{Topic: "t", Value: []byte("kafka"), Headers: []kgo.RecordHeader{{Key: "raw", Value: []byte{0xfe, 0xff}}}},
	).FirstErr(); err != nil {
		t.Fatal(err)
	}
	for query, want := range map[string]string{
		"text=kafka": "3", "text=key": "", "text=h.via": "", "text=null": "", "hex=00": "", "also_hex=true&text=hex:00": "",
		"text=one": "0 1", "text=via": "0", "text=web": "0", "text=longlong": "2", "text=envelope": "2",
		"also_hex=true&text=fe+ff": "3", "also_hex=true&text=7465": "", "also_hex=true&text=0x7465": "0",
	} {
		if got := root.searchAll("GET /streams/kafka/topics/t/messages/search?"+query, "from", 0); got != want {
			t.Errorf("%s finds %q, want %q", query, got, want)
		}
	}
}

func TestSearchEndsAtATime(t *testing.T) {
	t.Parallel()
	root := startAsRoot(t)
	root.topic()
	root.want(201, "POST"+messages, batchOf("a", "b"))
	root.want(201, "POST"+messages, batchOf("c"))
	last := fmt.Sprint(root.want(200, search+"from=2", "").at("messages", 0, "timestamp"))
	for until, want := range map[string][2]string{last: {"0 1", "1 0"}, "0": {}, "9000000000000000": {"0 1 2", "2 1 0"}} {
		request := search + "until=" + until
		if got := [2]string{root.searchAll(request, "from", 0), root.searchAll(request, "before", 9)}; got != want {
			t.Errorf("until %s: %q, want %q", until, got, want)
		}
	}
	root.want(400, search+"until=1700000000", "") // seconds
}

func TestSearchReturnsColumnsBeyondThePreview(t *testing.T) {
	t.Parallel()
	root := startAsRoot(t)
	root.topic()
	root.want(201, "POST"+messages, batchOf(`{"pad":"`+strings.Repeat("é", 900)+`","a":[{"id":9007199254740993}],"n":null}`, "text"))
	for offset, want := range []string{`["9007199254740993" "null" "" "\"` + strings.Repeat("é", 127) + `…"]`, `["" "" "" ""]`} {
		found := root.want(200, fmt.Sprint(search, "column=a[0].id&column=n&column=x&column=pad&from=", offset), "")
		if got := fmt.Sprintf("%q", found.at("messages", 0, "columns")); got != want {
			t.Errorf("offset %d has the columns %s, want %s", offset, got, want)
		}
	}
	for _, query := range []string{"column=", "column=a[", "column=a=1", strings.Repeat("column=a&", 9)} {
		root.want(400, search+query, "")
	}
}

func TestLargeResponsesAreCompressed(t *testing.T) {
	t.Parallel()
	root := startAsRoot(t)
	root.topic()
	value := strings.Repeat("x", 5000)
	root.want(201, "POST"+messages, batchOf(value))
	const found, polled = "/search?partition_id=1&preview=5000&from=0", "?partition_id=1&kind=offset&value=0&count=1"
	for _, c := range []struct{ query, accepted, want string }{
		{found, "br, GZIP; q=0.5", "gzip"}, {found, "gzip", "gzip"}, {found, "gzip;q=0", ""}, {found, "", ""}, {polled, "gzip", ""},
	} {
		resp, body := fetch(t, root.url+strings.TrimSpace(messages)+c.query, "Authorization", "Bearer "+root.token, "Accept-Encoding", c.accepted)
		if resp.StatusCode != 200 || resp.Header.Get("Content-Encoding") != c.want || (len(body) < len(value)) != (c.want != "") {
			t.Fatalf("%+v: status %d, %v", c, resp.StatusCode, resp.Header)
		}
		if c.want == "" {
			continue
		}
		z, err := gzip.NewReader(strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		if plain, err := io.ReadAll(z); err != nil || !strings.Contains(string(plain), value) {
			t.Errorf("%+v: %s, %v", c, plain, err)
		}
	}
}

func TestTopicListHasPolicies(t *testing.T) {
	t.Parallel()
	root, _ := startWithKafka(t, 1)
	for i, c := range [][2]string{
		{``, "map[cleanup:delete replication_factor:1]"},
		{`"retention.ms":"60000","retention.bytes":"0"`, "map[cleanup:delete max_age:60000000 max_partition_size:0 replication_factor:1]"},
		{`"retention.ms":"60000","cleanup.policy":"compact"`, "map[cleanup:compact replication_factor:1]"},
	} {
		root.want(200, "POST /kafka/topics", fmt.Sprintf(`{"name":"t%d","configs":{%s}}`, i, c[0]))
		if got := fmt.Sprint(root.want(200, "GET /activity/streams?policy=true", "").at(0, "topics", i, "policy")); got != c[1] {
			t.Errorf("{%s}: %s, want %s", c[0], got, c[1])
		}
	}
}
