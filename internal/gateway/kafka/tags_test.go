package kafka

import (
	"bytes"
	"reflect"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// taggedSince has the tagged response fields of the offered APIs, with their first versions in the message schemas of Apache Kafka 4.4.
// The other APIs have none, except for Fetch, which has its own encoder.
var taggedSince = map[kmsg.Key]map[string]int16{
	kmsg.Produce:      {"Topics.Partitions.CurrentLeader": 10, "Brokers": 10},
	kmsg.ApiVersions:  {"SupportedFeatures": 3, "FinalizedFeaturesEpoch": 3, "FinalizedFeatures": 3, "ZkMigrationReady": 3},
	kmsg.CreateTopics: {"Topics.ConfigErrorCode": 5},
}

// fill sets every field of v, except the one at the path skip, which keeps its default.
func fill(v reflect.Value, path, skip string) {
	switch {
	case !v.CanSet(), strings.TrimPrefix(path, ".") == skip:
	case v.Kind() == reflect.Struct:
		if d, ok := v.Addr().Interface().(interface{ Default() }); ok {
			d.Default()
		}
		for i := range v.NumField() {
			fill(v.Field(i), path+"."+v.Type().Field(i).Name, skip)
		}
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0), path, skip)
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), path, skip)
	case v.Kind() == reflect.String:
		v.SetString("x")
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.CanInt():
		v.SetInt(7)
	}
}

func TestNoVersionHasTaggedFieldsOfALaterOne(t *testing.T) {
	for _, a := range newAPITable() {
		for version := a.min; version <= a.max; version++ {
			encode := func(without string) []byte {
				resp := a.key.Response()
				fill(reflect.ValueOf(resp).Elem(), "", without)
				resp.SetVersion(version)
				return appendResponse(nil, 1, resp)
			}
			for field, since := range taggedSince[a.key] {
				if written := !bytes.Equal(encode("-"), encode(field)); written != (version >= since) {
					t.Errorf("%s version %d: %s exists since version %d, written = %t", a.key.Name(), version, field, since, written)
				}
			}
		}
	}
}
