package registryclient

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/protocol/kafkarecord"
	"github.com/whippetmq/whippet/internal/protocol/recordview"
	"github.com/whippetmq/whippet/internal/state/schemas/format"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

// transport answers requests without a network.
type transport func(*http.Request) (status int, body string)

func (answer transport) RoundTrip(r *http.Request) (*http.Response, error) {
	status, body := answer(r)
	if r.Context().Err() != nil {
		return nil, r.Context().Err()
	}
	return &http.Response{StatusCode: status, Body: io.NopCloser(strings.NewReader(body))}, nil
}

func newRegistry(t *testing.T, urls string, answer transport) *Client {
	r, err := New(config.SchemaRegistry{URL: urls, Timeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	r.http.Transport = answer
	return r
}

func withSchema(t *testing.T, v Version) *Client {
	body, _ := json.Marshal(v)
	return newRegistry(t, "http://registry.test", func(*http.Request) (int, string) { return 200, string(body) })
}

func decode(ctx context.Context, r *Client, data []byte) recordview.Field {
	return (&recordview.Decoder{Schemas: r}).Decode(ctx, kafkarecord.Record{Value: data}).ValueField
}

func framed(id uint32, body string) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{0}, id), body...)
}

func long(n int64) string { return string(binary.AppendVarint(nil, n)) }

// The vectors come from confluent-kafka's serializers and Apicurio Registry; see testdata/generate.py.
type vectorFile struct {
	Vectors []struct {
		Name, JSON string
		Format     recordview.Format
		Data       []byte
	}
	Responses map[string]json.RawMessage
}

func readVectors(t *testing.T) (file vectorFile) {
	b, err := os.ReadFile("testdata/vectors.json")
	if err != nil || json.Unmarshal(b, &file) != nil || len(file.Vectors) == 0 {
		t.Fatal("cannot read the vectors: ", err)
	}
	return file
}

func TestVectors(t *testing.T) {
	file := readVectors(t)
	r := newRegistry(t, "http://registry.test/", func(q *http.Request) (int, string) { return 200, string(file.Responses[q.URL.Path]) })
	for _, v := range file.Vectors {
		if f := decode(t.Context(), r, v.Data); f.Err != nil || f.Format != v.Format || string(f.Text) != v.JSON {
			t.Errorf("%s: %s %s, error %v", v.Name, f.Format, f.Text, f.Err)
		}
		for i := 5; i < len(v.Data); i++ {
			flipped := bytes.Clone(v.Data)
			flipped[i] ^= 0x81
			for _, data := range [][]byte{v.Data[:i], flipped} {
				if f := decode(t.Context(), r, data); f.Err == nil && !json.Valid(f.Text) || f.Err != nil && f.Format != recordview.Bytes {
					t.Errorf("%s, damaged at byte %d: %s %s, error %v", v.Name, i, f.Format, f.Text, f.Err)
				}
			}
		}
	}
}

func TestDecodingIsBounded(t *testing.T) {
	const nulls = `{"type":"array","items":"null"}`
	const tree = `{"type":"record","name":"T","fields":[{"name":"c","type":{"type":"array","items":"T"}}]}`
	const list = `syntax = "proto3"; message L { L next = 1; }`
	doubling := `"null"`
	for i := range 30 {
		second := fmt.Sprintf(`"R%d"`, i-1)
		if i == 0 {
			second = doubling
		}
		doubling = fmt.Sprintf(`{"type":"record","name":"R%d","fields":[{"name":"a","type":%s},{"name":"b","type":%s}]}`, i, doubling, second)
	}
	nested := ""
	for range 200 {
		nested = "\x0a" + string(binary.AppendUvarint(nil, uint64(len(nested)))) + nested
	}
	name := strings.Repeat("n", 10_000)
	var enums []string
	for i := range 2001 {
		enums = append(enums, fmt.Sprintf(`{"type":"enum","name":"E%d","symbols":["a"]}`, i))
	}
	withDefaults := strings.ReplaceAll(doubling, `,"type":`, `,"default":{},"type":`)
	withDefaults = strings.ReplaceAll(withDefaults, `{},"type":"null"`, `null,"type":"null"`)
	const option = `syntax = "proto3"; import "google/protobuf/descriptor.proto";
		message M { M a = 1; } extend google.protobuf.FileOptions { M a = 5000; } option (a)`
	uninterpreted := base64.StdEncoding.EncodeToString([]byte("\x42\x03\xba\x3e\x00")) // options { uninterpreted_option {} }
	for _, c := range []struct{ name, kind, schema, data, want string }{
		{"a billion nulls", "AVRO", nulls, long(1e9) + long(0), "more than 524288 values"},
		{"arrays of nulls", "AVRO", `{"type":"array","items":` + nulls + `}`, long(200) + strings.Repeat(long(4000)+long(0), 200), "values"},
		{"records that double", "AVRO", doubling, "", "values"},
		{"defaults that double", "AVRO", withDefaults, "", "values"},
		{"many types", "AVRO", "[" + strings.Join(enums, ",") + "]", "\x00\x00", "named types"},
		{"deep option", "PROTOBUF", option + "=" + strings.Repeat("{/*}*/a:", 200) + "{}" + strings.Repeat("}", 200) + ";",
			"\x00", "levels deep"},
		{"long option name", "PROTOBUF", option + strings.Repeat(".a", 200) + "={};", "\x00", "levels deep"},
		{"option source in a descriptor", "PROTOBUF", uninterpreted, "\x00", "not compiled"},
		{"recursion", "AVRO", tree, strings.Repeat(long(100_000), 50_000), "levels deep"},
		{"tiny blocks", "AVRO", `{"type":"array","items":"int"}`, strings.Repeat("\x02\x00", 10_000) + "\x00", "too many blocks"},
		{"long symbol", "AVRO", `{"type":"array","items":{"type":"enum","name":"E","symbols":["` + name + `"]}}`,
			long(1000) + strings.Repeat("\x00", 1001), "more than 8 MiB"},
		{"trailing bytes", "AVRO", `"int"`, "\x02\x02", "1 bytes follow"},
		{"large data", "AVRO", `"bytes"`, strings.Repeat("x", maxData+1), "more than 2 MiB"},
		{"large schema", "AVRO", strings.Repeat(" ", format.MaxBytes+1), "\x00", "exceed 1 MiB"},
		{"invalid schema", "AVRO", `{`, "\x00", "unusable"},
		{"unknown type", "XML", `<a/>`, "\x00", "unsupported type"},
		{"not JSON", "JSON", `{}`, "{", "not JSON"},
		{"deep message", "PROTOBUF", list, "\x00" + nested, "depth"},
		{"message index", "PROTOBUF", list, long(1) + long(1), "no message type"},
		{"negative index count", "PROTOBUF", list, long(-1), "no message type"},
		{"long field name", "PROTOBUF", `syntax = "proto3"; message M { repeated M m = 1; int32 ` + name + ` = 2; }`,
			"\x00" + strings.Repeat("\x0a\x00", 1000), "more than 8 MiB"},
		{"empty map entry", "PROTOBUF", `message M { repeated AEntry a = 1; message AEntry { option map_entry = true; } }`,
			"\x00\x0a\x00", "map entry"},
		{"missing import", "PROTOBUF", `syntax = "proto3"; import "/etc/x.proto"; message M { X x = 1; }`, "\x00",
			"not among its references"},
	} {
		f := decode(t.Context(), withSchema(t, Version{Type: c.kind, Schema: c.schema}), framed(1, c.data))
		if f.Format != recordview.Bytes || f.Err == nil || !strings.Contains(f.Err.Error(), c.want) {
			t.Errorf("%s: format %s, error %v", c.name, f.Format, f.Err)
		}
	}
}

// Confluent's registry does not validate defaults unless it is told to.
func TestAvroSchemaWithAnInvalidDefault(t *testing.T) {
	r := withSchema(t, Version{Schema: `{"type":"record","name":"R","fields":[{"name":"default","type":"string","default":null}]}`})
	if f := decode(t.Context(), r, framed(1, long(1)+"x")); string(f.Text) != `{"default":"x"}` {
		t.Errorf("got %s, error %v", f.Text, f.Err)
	}
}

type countingLock struct{ locks int }

func (l *countingLock) Lock()   { l.locks++ }
func (l *countingLock) Unlock() {}

// A few bytes can expand to as many values as large data, and then must not be decoded concurrently either.
func TestSmallAvroDataWithManyValuesIsLarge(t *testing.T) {
	var lock countingLock
	decode, err := compileAvro([]format.Source{{Text: `{"type":"array","items":{"type":"array","items":"null"}}`}}, &lock)
	if err != nil {
		t.Fatal(err)
	}
	for want, arrays := range []int{1, 10} {
		data := long(int64(arrays)) + strings.Repeat(long(4000)+long(0), arrays) + long(0)
		if err := decode(new(jsonWriter), []byte(data)); err != nil || lock.locks != want {
			t.Errorf("%d arrays: %d locks, error %v", arrays, lock.locks, err)
		}
	}
}

// Confluent's registry returns source text, and has some imports built in.
func TestProtobufSource(t *testing.T) {
	const imports = `import "google/type/date.proto"; import "confluent/meta.proto";`
	r := withSchema(t, Version{Type: "PROTOBUF", Schema: `syntax = "proto3";` + imports + `
		message M { google.type.Date day = 1 [(confluent.field_meta) = { doc: "d" }]; optional int32 absent = 2; }`})
	const want = `{"day":{"year":0,"month":5,"day":0},"@unknown":"GAE="}`
	if f := decode(t.Context(), r, framed(1, "\x00\x0a\x02\x10\x05\x18\x01")); string(f.Text) != want {
		t.Errorf("%s, error %v", f.Text, f.Err)
	}
}

func TestEndlessReferences(t *testing.T) {
	requests := 0
	r := newRegistry(t, "http://registry.test", func(*http.Request) (int, string) {
		requests++
		return 200, fmt.Sprintf(`{"schema":"\"int\"","references":[{"name":"n","subject":"s","version":%d}]}`, requests)
	})
	if f := decode(t.Context(), r, framed(1, "\x02")); f.Err == nil || requests != format.MaxReferences+1 {
		t.Errorf("%d requests, error %v", requests, f.Err)
	}
}

func TestCacheIsBounded(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		requests := 0
		r := newRegistry(t, "http://registry.test", func(q *http.Request) (int, string) {
			if requests++; q.URL.Path == "/schemas/ids/1" {
				return 200, `{"schema":"\"int\""}`
			}
			return 404, ""
		})
		const ids = maxCachedSchemas + 100
		for id := uint32(1); id <= ids; id++ {
			decode(t.Context(), r, framed(id, "\x02"))
			decode(t.Context(), r, framed(id, "\x02"))
			decode(t.Context(), r, framed(1, "\x02"))
		}
		if requests != ids || len(r.cache.entries) != maxCachedSchemas {
			t.Errorf("%d requests, %d entries", requests, len(r.cache.entries))
		}
	})
}

// A caller that gives up must not fail the others that wait for its lookup.
func TestConcurrentLookups(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		var requests atomic.Int32
		r := newRegistry(t, "http://registry.test", func(q *http.Request) (int, string) {
			requests.Add(1)
			time.Sleep(2 * time.Second)
			return 200, map[string]string{"/schemas/guids/01010101-0101-0101-0101-010101010101": `{"schema":"\"int\""}`}[q.URL.Path]
		})
		var m wire.MessageView
		guid := kafkarecord.Header{Name: []byte(kafkarecord.ValueSchemaHeader), Value: bytes.Repeat([]byte{1}, 17)}
		m.Payload, m.HeadersBytes = kafkarecord.Encode(nil, []byte{0x54}, []kafkarecord.Header{guid})
		value := func(ctx context.Context) recordview.Field {
			return (&recordview.Decoder{Schemas: r}).Decode(ctx, kafkarecord.Decode(&m)).ValueField
		}
		impatient, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		var callers sync.WaitGroup
		callers.Go(func() { value(impatient) })
		time.Sleep(time.Millisecond)
		for range 10 {
			callers.Go(func() {
				if f := value(t.Context()); string(f.Text) != "42" {
					t.Errorf("%q, error %v", f.Text, f.Err)
				}
			})
		}
		if callers.Wait(); requests.Load() != 2 {
			t.Errorf("%d requests", requests.Load())
		}
	})
}

func TestHungRegistryDelaysOnce(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		hung := false
		r := newRegistry(t, "http://user:secret@a.test,http://b.test", func(q *http.Request) (int, string) {
			if hung && q.URL.Host == "a.test" {
				<-q.Context().Done()
			}
			return 200, `{"schema":"\"int\""}`
		})
		decode(t.Context(), r, framed(1, "\x02"))
		time.Sleep(schemaLifetime)
		hung = true
		start := time.Now()
		for id := uint32(2); id < 100; id++ {
			f := decode(t.Context(), r, framed(id, "\x02"))
			if f.Err == nil || f.Err.Error() != "the schema registry is unavailable: no response within 1m0s" {
				t.Fatalf("schema %d: %v", id, f.Err)
			}
		}
		if f := decode(t.Context(), r, framed(1, "\x02")); string(f.Text) != "1" || time.Since(start) != time.Minute {
			t.Errorf("after %v, the expired schema gives %q, error %v", time.Since(start), f.Text, f.Err)
		}
		time.Sleep(failureLifetime)
		if f := decode(t.Context(), r, framed(2, "\x02")); f.Err != nil {
			t.Errorf("the second URL is not used: %v", f.Err)
		}
	})
}

func TestCredentialsAndCAFile(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		if user, password, _ := q.BasicAuth(); user+password != "alicesecret" && q.Header.Get("Authorization") != "Bearer token" {
			w.WriteHeader(http.StatusUnauthorized)
		}
		_, _ = io.WriteString(w, `["b","a"]`)
	}))
	defer server.Close()
	ca := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	for cfg, want := range map[config.SchemaRegistry]string{
		{URL: server.URL, CAFile: ca, Username: "alice", Password: "secret"}:       "[a b] <nil>",
		{URL: strings.Replace(server.URL, "//", "//alice:secret@", 1), CAFile: ca}: "[a b] <nil>",
		{URL: server.URL, CAFile: ca, Token: "token"}:                              "[a b] <nil>",
		{URL: server.URL, CAFile: ca}:                                              "status 401",
		{URL: server.URL, Token: "token"}:                                          "certificate",
	} {
		cfg.Timeout = time.Minute
		r, err := New(cfg)
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(r.Subjects(t.Context())); !strings.Contains(got, want) {
			t.Errorf("%+v: %s", cfg, got)
		}
		r.Close()
	}
}

func TestCheckFallsBackToTheLatestVersion(t *testing.T) {
	r := newRegistry(t, "http://registry.test", func(q *http.Request) (int, string) {
		if q.URL.Path == "/compatibility/subjects/s/versions/latest" {
			return 200, `{"is_compatible":false,"messages":["why"]}`
		}
		if q.URL.Path == "/compatibility/subjects/new/versions/latest" {
			return 404, `{"error_code":40402,"message":"no such version"}`
		}
		return 404, `{"error_code":404,"message":"Not Found"}`
	})
	if reasons, err := r.Check(t.Context(), &Version{Subject: "new"}); err != nil || len(reasons) > 0 {
		t.Errorf("a new subject: got %q, %v", reasons, err)
	}
	if reasons, err := r.Check(t.Context(), &Version{Subject: "s"}); err != nil || fmt.Sprint(reasons) != "[why]" {
		t.Errorf("got %q, %v", reasons, err)
	}
}

// redirecting sends requests for /old to its URL.
type redirecting string

func (to redirecting) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Path == "/old" {
		return &http.Response{StatusCode: http.StatusFound, Header: http.Header{"Location": {string(to)}}, Body: http.NoBody}, nil
	}
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader("1"))}, nil
}

func TestRedirectKeepsTLSAndTheMethod(t *testing.T) {
	for _, c := range []struct {
		method, scheme string
		followed       bool
	}{{"GET", "https", true}, {"GET", "http", false}, {"DELETE", "https", false}} {
		r := newRegistry(t, "https://registry.test", nil)
		r.cfg.Username, r.cfg.Password, r.http.Transport = "ann", "secret", redirecting(c.scheme+"://registry.test/new")
		if err := r.send(t.Context(), c.method, "/old", nil, new(int)); (err == nil) != c.followed {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
