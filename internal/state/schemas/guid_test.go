package schemas

import (
	"fmt"
	"testing"
)

// The GUIDs of a schema with metadata: as Confluent's server 8.3.1 and as version 0.5.0 report it.
const (
	withMetadata = `LONG,"metadata":{"properties":{"a":"b","n":1},"tags":{"x":["z","a"],"e":[]}}`
	standardGUID = "ad9d5b4e-e5d3-12a9-c864-cf41b56464a5"
	legacyGUID   = "d6fb9ac7-2d50-0506-fd25-0e3399ba3829"
)

func (r *registry) wantGUIDs(id int32, reported string, others ...string) {
	r.t.Helper()
	want(r.t, r.ids[id].GUID, reported)
	for _, text := range append(others, reported) {
		guid, _ := ParseGUID(text)
		if found, err := r.ByGUID(guid); err != nil || found.ID != id {
			r.t.Errorf("%s names %+v (%v), want id %d", text, found, err, id)
		}
	}
}

func TestStandardGUIDs(t *testing.T) {
	r := replayed(t, "")
	for body, guid := range map[string]string{
		withMetadata:                         standardGUID,
		`"schema":"\"float\"","metadata":{}`: "9db86110-c243-edac-e777-4917e796acd8",
		`INT,"ruleSet":{"enableAt":"CLIENT","domainRules":[{"name":"d","type":"T","tags":["y","x"],"params":{"q":"1","p":"2"},
			"doc":"o","expr":"e","onSuccess":"s","onFailure":"f","disabled":true}],
			"migrationRules":[{"name":"m","kind":"CONDITION","mode":"UPGRADE","type":"T"}]}`: "5cc1bbbb-dee7-d9b3-0ef3-404f7a00d6c3",
	} {
		want(t, newSchema(1, r.parsed(body).Definition).GUID, guid)
	}
}

func TestReplayKeepsTheGUIDThatItsWriterReported(t *testing.T) {
	const record = `{"keytype":"SCHEMA","subject":"s","version":1,"magic":1} {"subject":"s","version":1,"id":1,` +
		`"metadata":{"properties":{"a":"b","n":1},"tags":{%s"x":["z","a"]}},"schema":"\"long\"","deleted":false}`
	released := replayed(t, fmt.Sprintf(record, "")+"\n"+`{"keytype":"NOOP","magic":0} {"highestId":1,"topicId":"first"}`)
	released.wantGUIDs(1, legacyGUID)

	adopted := replayed(t, `{"keytype":"NOOP","magic":0}`+"\n"+fmt.Sprintf(record, `"e":[],`))
	adopted.wantGUIDs(1, standardGUID, legacyGUID)
	_, records, err := adopted.DeleteVersion("s", 1, false)
	want(t, err, nil)
	compacted := &registry{New().Apply(records), t, adopted.log}
	compacted.wantGUIDs(1, standardGUID, legacyGUID)
}

func TestNewSchemaHasTheStandardGUID(t *testing.T) {
	const (
		body = `"schema":"{\"type\":\"record\",\"name\":\"Order\",\"fields\":[{\"name\":\"item\",\"type\":\"string\"}]}",` +
			`"metadata":{"properties":{"owner":"shop"}}`
		standard = "fbe39182-0f73-dbde-9dce-20a054a82f62"
		legacy   = "bd25649c-b8b9-cced-2fa5-f82a669fc8e2"
	)
	upgraded := replayed(t, "")
	upgraded.post(body)
	upgraded.wantGUIDs(1, standard, legacy)
}

func TestImportKeepsAnyGUIDAndText(t *testing.T) {
	const guid = "00000000-0000-0000-0000-000000000007"
	r := replayed(t, "")
	want(t, r.commit(r.SetMode(Global, Import, false)), nil)
	const broken = `"schema":"not a schema","references":[{"name":"x","subject":"gone","version":1}]`
	for range 2 {
		want(t, r.post(broken+`,"id":7,"guid":"`+guid+`"`), "1")
	}
	const further = "00000000-0000-0000-0000-000000000008"
	want(t, r.post(broken+`,"id":7,"guid":"`+further+`"`), "1")
	r.wantGUIDs(7, guid, further)
	want(t, r.post(`"schema":"another text","id":7`), NotPermitted)
	want(t, r.post(`INT,"id":8,"guid":"`+guid+`"`), NotPermitted)
	want(t, r.post(`INT,"id":8,"guid":"7"`), InvalidSchema)

	// Its serializers find it, but nobody can add another like it.
	want(t, r.commit(r.SetMode(Global, ReadWrite, false)), nil)
	want(t, r.find(broken), 1)
	want(t, r.post(broken), "1")
	want(t, r.post(`"schema":"another text"`), InvalidSchema)
}
