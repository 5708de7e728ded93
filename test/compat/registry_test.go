package compat

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/whippetmq/whippet/test/e2e/harness"
	"github.com/whippetmq/whippet/wire"
)

// The registry fixture holds a killed node with a schema registry, a backup of it, and the release's replies to the REST API's reads.
const (
	registryArchive = "registry.zip"
	registryReplies = "replies"
)

// A registration is a version of a subject. In all its strings, NAME stands for the name of a set of objects.
type registration struct {
	subject, format, text string
	reference             string // JSON
}

const (
	avroOrder = `{"type":"record","name":"Order","namespace":"NAME","fields":[{"name":"item","type":"string"}%s]}`
	avroCount = `,{"name":"count","type":"int","default":1}`
	avroNote  = `,{"name":"note","type":["null","string"],"default":null}`
)

// registrations must not change, because the checks send them to the recorded registries again.
var registrations = []registration{
	{subject: "NAME-orders-value", format: "AVRO", text: fmt.Sprintf(avroOrder, "")},
	{subject: "NAME-orders-value", format: "AVRO", text: fmt.Sprintf(avroOrder, avroCount)},
	{subject: "NAME-returns-value", format: "AVRO", text: fmt.Sprintf(avroOrder, avroCount)}, // shares the id
	{
		subject: "NAME-parcels-value", format: "AVRO", reference: `{"name":"NAME.Order","subject":"NAME-orders-value","version":2}`,
		text: `{"type":"record","name":"Parcel","fields":[{"name":"order","type":"NAME.Order"}]}`,
	},
	{subject: "NAME-money.proto", format: "PROTOBUF", text: `syntax = "proto3"; package NAME; message Money { int64 cents = 1; }`},
	{
		subject: "NAME-prices-value", format: "PROTOBUF", reference: `{"name":"money.proto","subject":"NAME-money.proto","version":1}`,
		text: `syntax = "proto3"; import "money.proto"; message Price { NAME.Money net = 1; map<string, string> tags = 2; }`,
	},
	{subject: "NAME-users-value", format: "JSON", text: `{"title": "NAME", "type": "object", "additionalProperties": false}`},
	{
		subject: "NAME-users-value", format: "JSON",
		text: `{"title": "NAME", "type": "object", "properties": {"größe": {"type": "number"}}, "additionalProperties": false}`,
	},
}

// registry calls the REST API of a node's schema registry.
type registry struct {
	t    *testing.T
	url  string
	name string // replaces NAME in paths and bodies
}

func startRegistry(t *testing.T, files, name string, settings map[string]string) *site {
	settings["schema_registry.address"] = strconv.Quote("127.0.0.1:0")
	return startSite(t, files, name, settings, nil)
}

func (s *site) registry(t *testing.T, name string) registry {
	info, err := s.client.ClusterInfo(bounded(t), wire.GetClusterInfo{})
	must(t, err)
	return registry{t: t, url: info.SchemaRegistry, name: name}
}

// call checks the status of a request, and returns the decoded reply.
func (r registry) call(status int, method, path, body string) (reply any) {
	r.t.Helper()
	named := strings.NewReplacer("NAME", r.name)
	req, err := http.NewRequestWithContext(bounded(r.t), method, r.url+named.Replace(path), strings.NewReader(named.Replace(body)))
	must(r.t, err)
	req.Close = true
	req.Header.Set("Content-Type", "application/vnd.schemaregistry.v1+json")
	req.SetBasicAuth(harness.Username, harness.Password)
	res, err := http.DefaultClient.Do(req)
	must(r.t, err)
	text, err := io.ReadAll(res.Body)
	must(r.t, err)
	must(r.t, res.Body.Close())
	if res.StatusCode != status {
		r.t.Fatalf("%s %s: status %d, want %d: %s", method, req.URL.Path, res.StatusCode, status, text)
	}
	must(r.t, json.Unmarshal(text, &reply))
	return reply
}

func (r registry) get(path string) any {
	r.t.Helper()
	return r.call(http.StatusOK, http.MethodGet, path, "")
}

func (r registry) register(status int, v registration) map[string]any {
	r.t.Helper()
	body := fmt.Sprintf(`{"schemaType":%q,"schema":%q,"references":[%s]}`, v.format, v.text, v.reference)
	return r.call(status, http.MethodPost, "/subjects/"+v.subject+"/versions", body).(map[string]any)
}

// write leaves the registrations, two configs, a mode, and a deleted version, a deleted subject and a permanently deleted one.
func (r registry) write() {
	for _, v := range registrations {
		r.register(http.StatusOK, v)
	}
	r.register(http.StatusOK, registration{subject: "NAME-orders-value", format: "AVRO", text: fmt.Sprintf(avroOrder, avroCount+avroNote)})
	for _, subject := range []string{"retired", "erased"} {
		text := fmt.Sprintf(`{"type":"fixed","name":"NAME.%s","size":4}`, subject)
		r.register(http.StatusOK, registration{subject: "NAME-" + subject, format: "AVRO", text: text})
	}
	for _, path := range []string{"NAME-orders-value/versions/3", "NAME-retired", "NAME-erased", "NAME-erased?permanent=true"} {
		r.call(http.StatusOK, http.MethodDelete, "/subjects/"+path, "")
	}
	r.call(http.StatusOK, http.MethodPut, "/config", `{"compatibility":"BACKWARD_TRANSITIVE"}`)
	r.call(http.StatusOK, http.MethodPut, "/config/NAME-orders-value", `{"compatibility":"FULL"}`)
	r.call(http.StatusOK, http.MethodPut, "/mode/NAME-returns-value", `{"mode":"READONLY"}`)
}

// replies reads everything in the registry, and returns the replies by path.
func (r registry) replies() map[string]any {
	paths := []string{"/subjects", "/subjects?deleted=true", "/schemas", "/schemas?deleted=true", "/config", "/mode"}
	for _, listed := range r.get("/schemas?deleted=true").([]any) {
		v := listed.(map[string]any)
		version := fmt.Sprintf("/subjects/%s/versions/%v", v["subject"], v["version"])
		paths = append(paths,
			version+"?deleted=true",
			fmt.Sprintf("/schemas/ids/%v", v["id"]),
			fmt.Sprintf("/schemas/ids/%v?fetchMaxId=true", v["id"]),
			fmt.Sprintf("/schemas/ids/%v/versions?deleted=true", v["id"]),
			fmt.Sprintf("/schemas/guids/%s", v["guid"]),
			fmt.Sprintf("/config/%s?defaultToGlobal=true", v["subject"]),
			fmt.Sprintf("/mode/%s?defaultToGlobal=true", v["subject"]))
		if v["deleted"] != true {
			paths = append(paths, version+"/referencedby", fmt.Sprintf("/subjects/%s/versions", v["subject"]))
		}
	}
	replies := map[string]any{}
	for _, path := range paths {
		replies[path] = r.get(path)
	}
	return replies
}

func recordRegistry(t *testing.T, dir string) {
	files := t.TempDir()
	s := startRegistry(t, files, "node", map[string]string{})
	s.registry(t, inCheckpoint).write()
	s.cluster.Node(0).Set = encryption()
	restart(t, s.cluster)
	s.registry(t, inLog).write()
	s.save(t, registryReplies, s.registry(t, "").replies())
	runCommand(t, s.cluster, "backup", "create", filepath.Join(files, "backup"))
	recordTime(t, files)
	killForRecording(t, s.cluster)
	pack(t, files, filepath.Join(dir, registryArchive))
}

func TestSchemaRegistry(t *testing.T) {
	t.Parallel()
	eachRelease(t, func(t *testing.T, dir string) {
		if !hasRegistryAndImport(dir) {
			return
		}
		t.Run("data", func(t *testing.T) {
			t.Parallel()
			files := unpack(t, filepath.Join(dir, registryArchive))
			assumeLostPageCache(t, filepath.Join(files, "node"))
			checkRegistry(t, startRegistry(t, files, "node", encryption()), 0)
		})
		t.Run("backup", func(t *testing.T) {
			t.Parallel()
			const skippedIDs = 10_000 // a backup can lack the newest schemas, whose ids must not be assigned again
			files := unpack(t, filepath.Join(dir, registryArchive))
			s := startRegistry(t, files, "restored", encryption())
			for _, command := range []string{"verify", "restore"} {
				runCommand(t, s.cluster, "backup", command, filepath.Join(files, "backup"))
			}
			checkRegistry(t, s, skippedIDs)
		})
	})
}

// checkRegistry repeats the recorded reads, and then changes the registry. A new schema must skip at least skippedIDs.
func checkRegistry(t *testing.T, s *site, skippedIDs float64) {
	var recorded map[string]any
	s.load(t, registryReplies, &recorded)
	r := s.registry(t, "")
	checkReplies := func() {
		for path, want := range recorded {
			diff := cmp.Diff(want, withoutNewFields(r.get(path), want))
			if diff != "" {
				t.Errorf("GET %s (-recorded +got):\n%s", path, diff)
			}
		}
	}
	checkReplies()
	for _, r.name = range []string{inCheckpoint, inLog} {
		r.checkRules()
	}
	checkReplies() // the repeated registrations have found their versions

	highest := recorded["/schemas/ids/1?fetchMaxId=true"].(map[string]any)["maxId"].(float64)
	for _, r.name = range []string{inCheckpoint, inLog} {
		added := r.register(http.StatusOK, registration{subject: "NAME-orders-value", format: "AVRO", text: fmt.Sprintf(avroOrder, avroNote)})
		latest := r.get("/subjects/NAME-orders-value/versions/latest").(map[string]any)
		if latest["id"] != added["id"] || latest["id"].(float64) <= highest+skippedIDs || latest["version"] != 4.0 {
			t.Errorf("registered as %v, want version 4 and an id above %v", latest, highest+skippedIDs)
		}
	}
}

// checkRules sends requests that must change nothing: existing versions, and what a config, a mode or a reference forbids.
func (r registry) checkRules() {
	for _, v := range registrations {
		if v.subject != "NAME-returns-value" {
			r.register(http.StatusOK, v)
		}
	}
	withoutItem := `{"type":"record","name":"Order","namespace":"NAME","fields":[]}` // only backward compatible
	r.register(http.StatusConflict, registration{subject: "NAME-orders-value", format: "AVRO", text: withoutItem})
	r.register(http.StatusUnprocessableEntity, registration{subject: "NAME-returns-value", format: "AVRO", text: withoutItem})
	r.call(http.StatusUnprocessableEntity, http.MethodDelete, "/subjects/NAME-money.proto/versions/1", "")
	r.call(http.StatusNotFound, http.MethodGet, "/subjects/NAME-erased/versions?deleted=true", "")
}

// withoutNewFields removes the fields of JSON objects that a recorded reply lacks, because later releases may add some.
func withoutNewFields(got, recorded any) any {
	switch got := got.(type) {
	case map[string]any:
		fields, _ := recorded.(map[string]any)
		for key := range got {
			field, known := fields[key]
			if known {
				got[key] = withoutNewFields(got[key], field)
			} else {
				delete(got, key)
			}
		}
	case []any:
		items, _ := recorded.([]any)
		for i := range min(len(got), len(items)) {
			got[i] = withoutNewFields(got[i], items[i])
		}
	}
	return got
}
