package services

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

func withRegistry(c *server.Config) { c.SchemaRegistry.Address = "127.0.0.1:8081" }

// registryClient sends requests to one address of a fleet.
type registryClient struct {
	f       *fleet.Fleet
	address string
	header  http.Header
}

// registryOn returns a client of the root user.
func registryOn(f *fleet.Fleet, node int) registryClient {
	return registryClient{f, fleet.HostOf(node) + ":8081", http.Header{"Content-Type": {"application/json"}}}.as("iggy", "iggy")
}

func (r registryClient) with(header, value string) registryClient {
	r.header = r.header.Clone()
	r.header.Set(header, value)
	return r
}

func (r registryClient) as(user, password string) registryClient {
	return r.with("Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(user+":"+password)))
}

// call takes "METHOD PATH BODY". It returns the body of a success, and otherwise the error's code and message.
func (r registryClient) call(request string) string {
	web := &http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(ctx context.Context, _, to string) (net.Conn, error) { return r.f.Dialer()(ctx, to) },
	}}
	parts := strings.SplitN(request+" ", " ", 3)
	q, _ := http.NewRequestWithContext(r.f.T.Context(), parts[0], "http://"+r.address+parts[1], strings.NewReader(parts[2]))
	q.Header = r.header
	response, err := web.Do(q)
	if err != nil {
		return "no response: " + err.Error()
	}
	defer func() { _ = response.Body.Close() }()
	body, _ := io.ReadAll(response.Body)
	if response.StatusCode == http.StatusOK {
		return string(body)
	}
	var problem struct {
		Code    json.Number `json:"error_code"`
		Message string      `json:"message"`
	}
	if json.Unmarshal(body, &problem) != nil || !strings.HasPrefix(string(problem.Code), response.Status[:3]) || problem.Message == "" {
		return fmt.Sprintf("malformed error: %s: %s", response.Status, body)
	}
	return string(problem.Code) + " " + problem.Message
}

// run takes lines of "REQUEST => RESULT", where … in a result matches anything. INT, LONG and STRING stand for a member with that schema.
func (r registryClient) run(script string) {
	r.f.T.Helper()
	members := strings.NewReplacer("INT", `"schema":"\"int\""`, "LONG", `"schema":"\"long\""`, "STRING", `"schema":"\"string\""`)
	for line := range strings.Lines(strings.TrimSpace(script)) {
		request, want, _ := strings.Cut(members.Replace(strings.TrimSpace(line)), " => ")
		pattern := regexp.MustCompile("(?s)^" + strings.ReplaceAll(regexp.QuoteMeta(want), "…", ".*") + "$")
		if got := r.call(request); !pattern.MatchString(got) {
			r.f.T.Errorf("%.200s\n got %.1000s\nwant %s", request, got, want)
		}
	}
}

func (r registryClient) must(err error) {
	r.f.T.Helper()
	if err != nil {
		r.f.T.Fatal(err)
	}
}

// onRegistry runs a test on a standalone node.
func onRegistry(t *testing.T, run func(*testing.T, *fleet.Fleet, registryClient), changes ...func(*server.Config)) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Start(1, append(changes, withRegistry)...)
		run(t, f, registryOn(f, 1))
	})
}

func TestRegistryIsOffByDefault(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		if s := f.StartStandalone(); s.SchemaRegistryAddr() != nil || s.Registry != nil || s.Bound().SchemaRegistry != "" {
			t.Errorf("the registry is at %v", s.SchemaRegistryAddr())
		}
	})
}

func TestRegistryReplies(t *testing.T) {
	onRegistry(t, func(_ *testing.T, f *fleet.Fleet, r registryClient) {
		r.run(`
			GET / => {}
			GET /contexts => ["."]
			GET /contexts?offset=1 => []
			GET /v1/metadata/id => {"id":"","scope":{"clusters":{"kafka-cluster":"…","schema-registry-cluster":"whippet"},"path":[]}}
			GET /schemas/types => ["AVRO","JSON","PROTOBUF"]
			GET /subjects => []
			GET /status => {"subjects":0,"schemas":0,"highest_id":0,"log_bytes":0,"writable":true,"warnings":[]}
			POST /compatibility/subjects/s/versions?verbose=True {INT} => {"is_compatible":true,"messages":[]}
			POST /subjects/s/versions {INT} => {"subject":"s","version":1,"id":1,"guid":"ef524ea1-b91e-7317-3d93-8ade36c1db32",INT}
			POST /subjects/s/versions?normalize=False {INT,"id":null,"references":null,"schemaType":null} => …"version":1,"id":1,…
			POST /subjects/s/versions {"schema":"\ufeff\"int\"\r\n","schemaType":"AVRO"} => …"version":1,"id":1,…
			POST /subjects/s/versions {LONG,"metadata":{"properties":{"k":"v"}}} => …"version":2,"id":2,…
			POST /subjects/s/versions {STRING} => 409 …BACKWARD…TYPE_MISMATCH…version 2…
			POST /compatibility/subjects/s/versions/1 {INT} => {"is_compatible":true}
			POST /compatibility/subjects/s/versions/latest?verbose=true {INT} => {"is_compatible":false,"messages":["…TYPE_MISMATCH…"]}
			POST /subjects/a%2Fb/versions {INT} => {"subject":"a/b","version":1,"id":1,…
			POST /subjects/%2E%2E/versions {INT} => {"subject":"..","version":1,"id":1,…`)
		f.Kill(1)
		f.Start(1, withRegistry)
		r.run(`
			GET /subjects/ => ["..","a/b","s"]
			GET /subjects?offset=1&limit=1 => ["a/b"]
			GET /subjects?subjectPrefix=:*:s => ["s"]
			GET /subjects/:.:s/versions => [1,2]
			GET /subjects/s/versions/-1 => {"subject":"s","version":2,"id":2,…"metadata":{"properties":{"k":"v"}},LONG}
			GET /subjects/s/versions/1/schema => "int"
			GET /subjects/s/versions/3 => 40402 …
			GET /subjects/s/metadata?key=k&value=v => …"version":2,…
			GET /subjects/s/metadata?key=k&value=w => 40403 …
			POST /subjects/s {INT} => {"subject":"s","version":1,"id":1,…
			POST /subjects/s {STRING} => 40403 …
			GET /schemas?latestOnly=true&subjectPrefix=s => [{"subject":"s","version":2,…LONG}]
			GET /schemas/ids/1?fetchMaxId=true => {INT,"maxId":2}
			GET /schemas/ids/1/schema => "int"
			GET /schemas/ids/1/subjects => ["..","a/b","s"]
			GET /schemas/ids/2/versions => [{"subject":"s","version":2}]
			GET /schemas/guids/ef524ea1-b91e-7317-3d93-8ade36c1db32 => {…INT}
			GET /schemas/guids/ef524ea1-b91e-7317-3d93-8ade36c1db32/ids => [{"context":".","id":1}]
			DELETE /subjects/s/versions/2?permanent=true => 40407 …
			DELETE /subjects/s/versions/latest => 2
			DELETE /subjects/s/versions/2 => 40406 …
			GET /subjects/s/versions/2?deleted=true => {…LONG,"deleted":true}
			GET /schemas/ids/2/schema => "long"
			DELETE /subjects/s?permanent=true => 40405 …
			DELETE /subjects/s => [1]
			DELETE /subjects/s => 40404 …
			GET /subjects?deletedOnly=true => ["s"]
			DELETE /subjects/s?permanent=true => [1,2]
			GET /schemas/ids/2 => 40403 …
			POST /subjects/s/versions {STRING} => …"version":1,"id":3,…
			GET /status => {"subjects":3,"schemas":2,"highest_id":3,"log_bytes":…,"writable":true,"warnings":[]}`)
	}, func(c *server.Config) {
		c.Kafka.DefaultTopicConfigs = map[string]string{"retention.ms": "1000", "retention.bytes": "1", "cleanup.policy": "compact,delete"}
	})
}

func TestRegistryConfigsAndModes(t *testing.T) {
	onRegistry(t, func(_ *testing.T, _ *fleet.Fleet, r registryClient) {
		r.run(`
			GET /config => {"compatibilityLevel":"BACKWARD"}
			PUT /config {"compatibility":"full","alias":null,"validateFields":false} => {"compatibility":"FULL","validateFields":false}
			GET /config/s => 40408 …
			PUT /config/s {"normalize":true} => {"normalize":true}
			GET /config/s?defaultToGlobal=true => {"compatibilityLevel":"FULL","normalize":true}
			POST /subjects/s/versions {"schema":"{\"type\":\"int\"}"} => {…INT}
			DELETE /config/s => {"normalize":true}
			DELETE /config => {"compatibilityLevel":"FULL"}
			GET /config => {"compatibilityLevel":"BACKWARD"}
			GET /mode => {"mode":"READWRITE"}
			GET /mode/s => 40409 …
			PUT /mode {"mode":"READONLY"} => {"mode":"READONLY"}
			POST /subjects/s/versions {INT} => …"id":1,…
			POST /subjects/s/versions {LONG} => 42205 …READONLY…
			DELETE /subjects/s => 42205 …
			PUT /config/s {"compatibility":"NONE"} => 42205 …
			PUT /mode/s {"mode":"IMPORT"} => 42205 …force=true
			PUT /mode/s?force=true {"mode":"IMPORT"} => {"mode":"IMPORT"}
			POST /subjects/s/versions {STRING,"id":70,"version":5} => …"version":5,"id":70,…
			PUT /mode {"mode":"READONLY_OVERRIDE"} => {"mode":"READONLY_OVERRIDE"}
			POST /subjects/s/versions {LONG,"id":80} => 42205 …
			DELETE /mode/s => {"mode":"IMPORT"}
			DELETE /mode => {"mode":"READONLY_OVERRIDE"}
			POST /subjects/t/versions {LONG} => …"id":10071,…
			PUT /mode/s {"mode":"READONLY"} => {"mode":"READONLY"}
			DELETE /mode?recursive=true => {"mode":"READWRITE"}
			GET /mode/s => 40409 …`)
	})
}

func TestRegistryServesProtobufInBothForms(t *testing.T) {
	onRegistry(t, func(_ *testing.T, _ *fleet.Fleet, r registryClient) {
		const user = `"schemaType":"PROTOBUF","references":[{"name":"m.proto","subject":"m","version":-1}]`
		r.run(`
			POST /subjects/m/versions {"schemaType":"PROTOBUF","schema":"syntax='proto3'; message M {}"} => …"id":1,…
			POST /subjects/u/versions {` + user + `,"schema":"syntax='proto3'; import 'm.proto'; message U { M m = 1; }"} => …"id":2,…
			GET /subjects/m/versions/1/referencedby => [2]
			DELETE /subjects/m/versions/1 => 42206 …`)
		descriptor := r.call("GET /schemas/ids/2/schema?format=serialized")
		r.must(fleet.ErrorOf(base64.StdEncoding.DecodeString(descriptor)))
		r.run(`POST /subjects/v/versions {` + user + `,"schema":"` + descriptor + `"} => …"id":2,…"version":1}]…message U…`)
		r.run(`
			PUT /mode/w {"mode":"IMPORT"} => {…}
			POST /subjects/w/versions {"schemaType":"PROTOBUF","id":9,"schema":"` + descriptor + `"} => …"id":9,…
			GET /schemas/ids/9/schema => ` + descriptor) // without its reference, it does not compile
	})
}

func TestRegistryResolvesAvroReferences(t *testing.T) {
	onRegistry(t, func(_ *testing.T, _ *fleet.Fleet, r registryClient) {
		const inlined = `"schema":"[\"null\",{\"type\":\"fixed\",\"name\":\"F\",\"size\":1}]"`
		r.run(`
			POST /subjects/f/versions {"schema":"{\"type\":\"fixed\",\"name\":\"F\",\"size\":1}"} => …"id":1,…
			POST /subjects/u/versions {"schema":"[\"null\",\"F\"]","references":[{"name":"F","subject":"f","version":1}]} => …"id":2,…
			GET /schemas/ids/2?format=resolved => {…` + inlined + `}
			POST /subjects/u {` + inlined + `} => …"id":2,…"references"…`)
	})
}

func TestRegistryStoresNoBadInput(t *testing.T) {
	onRegistry(t, func(t *testing.T, f *fleet.Fleet, r registryClient) {
		r.run(`
			GET /associations/resources/-/t => 404 …
			PATCH /subjects => 405 …
			GET /subjects?deleted=maybe => 400 …deleted…
			GET /subjects?limit=x => 400 …limit…
			GET /subjects/s/versions => 40401 …
			GET /subjects/s/versions/0 => 42202 …
			GET /subjects/s/versions/4294967297 => 42202 …
			GET /schemas/ids/1 => 40403 …
			GET /schemas/ids/x => 40403 …
			GET /schemas/ids/1?subject=:.other:s => 42208 …context…
			DELETE /subjects/s => 40401 …
			DELETE /config/s => 40401 …
			POST /subjects/s/versions { => 400 …
			POST /subjects/s/versions {"schema":{}} => 400 …schema cannot be a JSON object
			POST /subjects/s/versions {INT,"metadata":7} => 400 …metadata…
			POST /subjects/s/versions {} => 42201 …empty
			POST /subjects/s/versions {"schema":"\"integer\""} => 42201 …integer…
			POST /compatibility/subjects/s/versions {"schema":"?"} => 42201 …
			POST /compatibility/subjects/s/versions?verbose=true {"schema":"?"} => {"is_compatible":false,"messages":["invalid schema…"]}
			POST /subjects/s/versions {INT,"schemaType":"XML"} => 42201 …XML…
			POST /subjects/s/versions {INT,"schemaType":"PROTOBUF"} => 42201 …
			POST /subjects/s/versions {INT,"schemaType":"JSON"} => 42201 …
			POST /subjects/s/versions {INT,"references":[{"name":"n","subject":"x","version":1}]} => 42201 …"x" not found
			POST /subjects/s/versions {INT,"references":[{}` + strings.Repeat(",{}", 1000) + `]} => 42201 …1000 references
			POST /subjects/s/versions {"schema":"` + strings.Repeat("[", 1<<20+1) + `"} => 42209 …1 MiB
			POST /subjects/s/versions {"schema":"` + strings.Repeat("[", 1<<19) + `"} => 42201 …
			POST /subjects/s/versions {INT,"id":5} => 42205 …IMPORT…
			POST /subjects/s/versions {INT,"version":5} => 42201 …next version…
			POST /subjects/a%0Ab/versions {INT} => 42208 …
			POST /subjects/%FF/versions {INT} => 42208 …
			POST /subjects//versions {INT} => 42208 …
			POST /subjects/:.other:s/versions {INT} => 42208 …context…
			PUT /config {"compatibility":"SIDEWAYS"} => 42203 …SIDEWAYS…
			PUT /config {"compatibility":"NONE","validateFields":true} => 42203 …validateFields…
			PUT /config {} => 42203 …
			PUT /mode {"mode":"OFF"} => 42204 …`)
		r.with("Content-Type", "text/plain").run(`POST /subjects/s/versions {INT} => 415 …`)
		r.with("Sec-Fetch-Site", "cross-site").run(`POST /subjects/s/versions {INT} => 40301 …`)
		r.run(`POST /subjects/s/versions ` + strings.Repeat("7", 4<<20) + ` => 42209 …4 MiB`)
		if cat := f.Running[1].Catalog(); cat.TopicCount() != 0 || cat.ACLs() != nil || cat.Coordinators() != nil {
			t.Errorf("%d topics, %d ACLs and %d coordinators were created", cat.TopicCount(), cat.ACLs().Len(), len(cat.Coordinators()))
		}
	})
}

func TestRegistryServesTheConsole(t *testing.T) {
	onRegistry(t, func(t *testing.T, f *fleet.Fleet, r registryClient) {
		_, token := f.CallHTTP(1, "POST", "/users/login", "", `{"username": "iggy", "password": "iggy"}`)
		r = r.with("Authorization", "Bearer "+token)
		r.run(`POST /subjects/a%2Fb/versions {"schema":"{\"type\":\"enum\",\"name\":\"E\",\"symbols\":[\"DECODED\"]}"} => …"id":1,…`)
		f.CreateTopic(1)
		r.must(fleet.ErrorOf(f.Connect(1).Send(t.Context(), "s", "t", wire.PartitionID(0), client.Message{Payload: []byte{0, 0, 0, 0, 1, 0}})))
		r.address = fleet.HostOf(1) + ":3000"
		r.run(`
			GET /schema-registry/subjects => {"configured":true,"subjects":["a/b"]}
			GET /schema-registry/subjects/-?name=a%2Fb => {"subject":"a/b",…
			GET /schema-registry/subjects/a%2Fb => {"subject":"a/b","version":1,"versions":[1],"id":1,"type":"AVRO",…
			GET /streams/s/topics/t/messages/search => …DECODED…`)
	}, func(c *server.Config) { c.HTTP.Enabled = true })
}
