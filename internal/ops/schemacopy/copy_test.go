package schemacopy

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/clients/registryclient"
	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/whippettest"
)

type testRegistry struct {
	*registryclient.Client
	t   *testing.T
	url string
}

func openRegistry(t *testing.T, url string) *testRegistry {
	r, err := registryclient.New(config.SchemaRegistry{URL: url, Timeout: time.Minute})
	check(t, err)
	t.Cleanup(r.Close)
	return &testRegistry{r, t, url}
}

func startRegistry(t *testing.T) *testRegistry {
	return openRegistry(t, whippettest.Start(t, whippettest.WithSchemaRegistry()).SchemaRegistryURL())
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// intercept returns a client for which respond answers one kind of request.
func (r *testRegistry) intercept(pattern string, respond func() (status int, body string)) *registryclient.Client {
	target, err := url.Parse(r.url)
	check(r.t, err)
	mux := http.NewServeMux()
	mux.Handle("/", httputil.NewSingleHostReverseProxy(target))
	mux.HandleFunc(pattern, func(w http.ResponseWriter, _ *http.Request) {
		status, body := respond()
		w.WriteHeader(status)
		_, _ = fmt.Fprint(w, body)
	})
	proxy := httptest.NewServer(mux)
	r.t.Cleanup(proxy.Close)
	return openRegistry(r.t, proxy.URL).Client
}

func (r *testRegistry) add(subject, schema string, references ...registryclient.Reference) {
	r.t.Helper()
	check(r.t, r.Register(r.t.Context(), &version{Subject: subject, Type: "AVRO", Schema: schema, References: references}))
}

// wantVersions takes SUBJECT/VERSION=ID for each version, with a minus after a deleted one.
func (r *testRegistry) wantVersions(want string) {
	r.t.Helper()
	s, err := readSnapshot(r.t.Context(), r.Client)
	check(r.t, err)
	var got []string
	for _, v := range s.ordered() {
		got = append(got, fmt.Sprintf("%s/%d=%d%s", v.Subject, v.Version, v.ID, map[bool]string{true: "-"}[v.Deleted]))
	}
	if strings.Join(got, " ") != want {
		r.t.Errorf("got %s, want %s", got, want)
	}
}

func (r *testRegistry) wantMode(subject, want string) {
	r.t.Helper()
	if got, err := r.Mode(r.t.Context(), subject); err != nil || got != want {
		r.t.Errorf("the mode of %q is %q (%v), want %q", subject, got, err, want)
	}
}

func mustCopy(t *testing.T, from, to *registryclient.Client, changes uint64) {
	t.Helper()
	if result, err := Run(t.Context(), from, to); err != nil || result.Changes != changes {
		t.Fatalf("%+v, %v; want %d changes", result, err, changes)
	}
}

func TestCopyThereAndBack(t *testing.T) {
	t.Parallel()
	ctx, from, to := t.Context(), startRegistry(t), startRegistry(t)
	from.add("gap", `"null"`)
	check(t, from.DeletePermanently(ctx, "gap", registryclient.AllVersions))
	from.add("z", `{"type":"fixed","name":"Z","size":1}`)
	from.add("a", `["null","Z"]`, registryclient.Reference{Name: "Z", Subject: "z", Version: 1})
	from.add("b", `"int"`)
	from.add("b", `"long"`)
	owner := map[string]any{"properties": map[string]any{"owner": "billing"}}
	check(t, from.Register(ctx, &version{Subject: "c", Type: "PROTOBUF", Schema: `syntax = "proto3"; message C {}`, Metadata: owner}))
	for _, subject := range []string{"a", "z", "b"} {
		check(t, from.Delete(ctx, subject, 1))
	}
	levels := map[string]string{registryclient.Global: "FULL", "b": "NONE"}
	for subject, level := range levels {
		check(t, from.SetConfig(ctx, subject, map[string]any{"compatibility": level}))
	}
	for subject := range levels {
		check(t, from.SetMode(ctx, subject, "READONLY"))
	}

	mustCopy(t, from.Client, to.Client, 5+3+2)
	mustCopy(t, from.Client, to.Client, 0)
	to.wantVersions("z/1=2- a/1=3- b/1=4- b/2=5 c/1=6")
	to.wantMode(registryclient.Global, "READWRITE")
	to.wantMode("b", "")
	for subject, level := range levels {
		if got, err := to.Config(ctx, subject); err != nil || got["compatibility"] != level {
			t.Errorf("config of %q: %v, %v", subject, got, err)
		}
	}
	if v, err := to.ByID(ctx, 6); err != nil || !strings.Contains(fmt.Sprint(v.Metadata), "owner:billing") {
		t.Errorf("the metadata is lost: %+v, %v", v, err)
	}

	to.add("b", `"string"`)
	check(t, to.Delete(ctx, "c", 1))
	mustCopy(t, to.Client, from.Client, 2)
	added, err := to.Version(ctx, "b", 3)
	if check(t, err); added.ID <= 10_000 {
		t.Errorf("the first id after a copy is %d, which the source may have used", added.ID)
	}
	from.wantVersions(fmt.Sprintf("z/1=2- a/1=3- b/1=4- b/2=5 b/3=%d c/1=6-", added.ID))
	from.wantMode(registryclient.Global, "READONLY")
	from.wantMode("b", "READONLY")
}

func TestCopyOfASchemaThatWasRegisteredAgain(t *testing.T) {
	t.Parallel()
	from, to := startRegistry(t), startRegistry(t)
	from.add("a", `"int"`)
	mustCopy(t, from.Client, to.Client, 1)
	check(t, from.Delete(t.Context(), "a", 1))
	from.add("a", `"int"`)
	for _, target := range []*testRegistry{to, startRegistry(t)} {
		_, err := Run(t.Context(), from.Client, target.Client)
		check(t, err)
		if v, err := target.Version(t.Context(), "a", registryclient.Latest); err != nil || v.Version != 2 || v.ID != 1 {
			t.Errorf("%+v, %v", v, err)
		}
	}
}

func TestConflictChangesNothing(t *testing.T) {
	t.Parallel()
	from := startRegistry(t)
	from.add("b", `"int"`)
	from.add("a", `"long"`)
	for subject, want := range map[string]string{"a": "the id 2 in the source, but 1", "b": "another schema", "c": "another schema"} {
		to := startRegistry(t)
		to.add(subject, `"string"`)
		if _, err := Run(t.Context(), from.Client, to.Client); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v", subject, err)
		}
		to.wantVersions(subject + "/1=1")
	}
}

func TestFailedCopyRestoresTheModeAndCanBeRepeated(t *testing.T) {
	t.Parallel()
	from, to := startRegistry(t), startRegistry(t)
	from.add("a", `"int"`)
	from.add("b", `["null","long"]`)
	for want, status := range map[string]int{"unavailable": 503, "did not import version 1 of b": 200, "import version 1 of b": 0} {
		ctx, cancel := context.WithCancel(t.Context())
		_, err := Run(ctx, from.Client, to.intercept("POST /subjects/b/versions", func() (int, string) {
			if status == 0 {
				cancel()
				return 500, ""
			}
			return status, `{"id":2}`
		}))
		if cancel(); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %s", err, want)
		}
		to.wantMode(registryclient.Global, "READWRITE")
	}
	// Another product formats schemas differently, and omits the default type.
	foreign := from.intercept("GET /subjects/b/versions/1", func() (int, string) { return 200, `{"id":2,"schema":"[ \"null\", \"long\" ]"}` })
	mustCopy(t, foreign, to.Client, 1)
	mustCopy(t, from.Client, to.Client, 1) // the GUID of the original spelling
	mustCopy(t, from.Client, to.Client, 0)
	to.wantVersions("a/1=1 b/1=2")
}

func TestCopyReportsRefusalsAndOverwrites(t *testing.T) {
	t.Parallel()
	ctx, from, to := t.Context(), startRegistry(t), startRegistry(t)
	from.add("a", `"int"`)
	from.add("b", `"long"`)
	check(t, from.Delete(ctx, "a", 1))
	withoutModes := to.intercept("PUT /mode", func() (int, string) { return 405, "" })
	if _, err := Run(ctx, from.Client, withoutModes); !strings.Contains(fmt.Sprint(err), "cannot keep the ids") {
		t.Errorf("without the mode IMPORT: %v", err)
	}
	invalid := from.intercept("GET /subjects/a/versions/1", func() (int, string) { return 200, `{"id":1,"schemaType":"XML","schema":"?"}` })
	if _, err := Run(ctx, invalid, to.Client); !strings.Contains(fmt.Sprint(err), "refused 1 of 3 changes: import version 1 of a") {
		t.Errorf("with an unknown type: %v", err)
	}
	to.wantVersions("b/1=2")

	check(t, to.Delete(ctx, "b", 1))
	check(t, to.SetConfig(ctx, registryclient.Global, map[string]any{"compatibility": "FULL"}))
	result, err := Run(ctx, from.Client, to.Client)
	if check(t, err); !slices.EqualFunc(result.Warnings, []string{"version 1 of b was soft-deleted", "FULL"}, strings.Contains) {
		t.Errorf("warnings: %q", result.Warnings)
	}
}

func TestCopyKeepsWhatDoesNotCompile(t *testing.T) {
	t.Parallel()
	from, to := startRegistry(t), startRegistry(t)
	from.add("a", `"int"`)
	const guid = "00000000-0000-0000-0000-000000000007"
	stored := `{"id":1,"guid":"` + guid + `","schema":"?","metadata":{},"references":[{"name":"x","subject":"gone","version":1}]}`
	foreign := from.intercept("GET /subjects/a/versions/1", func() (int, string) { return 200, stored })
	mustCopy(t, foreign, to.Client, 1)
	mustCopy(t, foreign, to.Client, 0)
	v, err := to.Version(t.Context(), "a", 1)
	if check(t, err); v.Schema != "?" || v.GUID != guid || len(v.References) != 1 || v.Metadata == nil {
		t.Errorf("the copy is %+v", v)
	}
}

func TestCopyVerifiesGUIDs(t *testing.T) {
	t.Parallel()
	from, to := startRegistry(t), startRegistry(t)
	from.add("a", `"int"`)
	to.add("a", `{"type":"int"}`) // an equal schema with the same id, but another GUID
	for _, r := range []*testRegistry{from, to} {
		check(t, r.Delete(t.Context(), "a", 1))
	}
	result, err := Run(t.Context(), from.Client, to.intercept("GET /status", func() (int, string) { return 404, "" }))
	if check(t, err); !slices.EqualFunc(result.Warnings, []string{"other GUIDs for 1 versions"}, strings.Contains) {
		t.Errorf("to another product: %q", result.Warnings)
	}
	mustCopy(t, from.Client, to.Client, 2)
	to.wantVersions("a/1=1-")
	if known, err := to.KnowsGUID(t.Context(), "ef524ea1-b91e-7317-3d93-8ade36c1db32"); !known {
		t.Errorf("the source's GUID is unknown: %v", err)
	}
}

func TestCopyDoesNotTakeAnInheritedContractForTheSame(t *testing.T) {
	t.Parallel()
	from, to := startRegistry(t), startRegistry(t)
	from.add("a", `"int"`)
	owner := map[string]any{"properties": map[string]any{"owner": "billing"}}
	check(t, to.Register(t.Context(), &version{Subject: "a", Type: "AVRO", Schema: `"int"`, Metadata: owner}))
	if _, err := Run(t.Context(), from.Client, to.Client); !strings.Contains(fmt.Sprint(err), "another schema in the target") {
		t.Error(err)
	}
}

func TestCopyOfAliasesAndConfigs(t *testing.T) {
	t.Parallel()
	ctx, from, to := t.Context(), startRegistry(t), startRegistry(t)
	for i := range 60 { // more than one page
		from.add(fmt.Sprint("s", 10+i), `"int"`)
	}
	from.add("hidden", `"long"`)
	configs := map[string]map[string]any{
		"hidden": {"alias": "s10"}, "short": {"alias": "s69"}, "s11": {"validateNewSchemas": false},
		"s12": {"compatibilityGroup": "major", "defaultMetadata": map[string]any{"properties": map[string]any{"major": "1"}}},
	}
	for subject, config := range configs {
		check(t, from.SetConfig(ctx, subject, config))
	}
	mustCopy(t, from.Client, to.Client, 61+4)
	mustCopy(t, from.Client, to.Client, 0)
	for subject, config := range configs {
		if got, err := to.Config(ctx, subject); err != nil || fmt.Sprint(got) != fmt.Sprint(config) {
			t.Errorf("config of %s: %v, %v", subject, got, err)
		}
	}
	_, err := to.ByID(ctx, 2)
	check(t, err)

	from.add("next", `"string"`)
	check(t, to.SetConfig(ctx, "next", map[string]any{"alias": "s10"}))
	if _, err := Run(ctx, from.Client, to.Client); !strings.Contains(fmt.Sprint(err), "is an alias in the target") {
		t.Errorf("an import through an alias: %v", err)
	}
}

func TestCopyWarnsOfSettingsThatTheSourceLacks(t *testing.T) {
	t.Parallel()
	ctx, from, to := t.Context(), startRegistry(t), startRegistry(t)
	from.add("s", `"int"`)
	mustCopy(t, from.Client, to.Client, 1)
	to.add("own", `"long"`)
	for subject, config := range map[string]map[string]any{
		registryclient.Global: {"normalize": true}, "former": {"alias": "s"}, "s": {"compatibility": "NONE"}, "own": {"compatibility": "NONE"},
	} {
		check(t, to.SetConfig(ctx, subject, config))
	}
	result, err := Run(ctx, from.Client, to.Client)
	check(t, err)
	want := []string{"target keeps normalize", "former keeps alias", "s keeps compatibility"}
	if !slices.EqualFunc(result.Warnings, want, strings.Contains) {
		t.Errorf("warnings: %q", result.Warnings)
	}
}

func TestCopySetsTheConfigFieldsThatTheTargetHas(t *testing.T) {
	t.Parallel()
	from, to := startRegistry(t), startRegistry(t)
	foreign := from.intercept("GET /config", func() (int, string) { return 200, `{"compatibilityLevel":"FULL","validateFields":true}` })
	if _, err := Run(t.Context(), foreign, to.Client); !strings.Contains(fmt.Sprint(err), `unsupported config field "validateFields"`) {
		t.Error(err)
	}
	if got, err := to.Config(t.Context(), registryclient.Global); err != nil || got["compatibility"] != "FULL" {
		t.Errorf("the config is %v (%v)", got, err)
	}
}
