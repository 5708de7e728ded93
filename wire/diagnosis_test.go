package wire

import (
	"bytes"
	"encoding/hex"
	"reflect"
	"strings"
	"testing"
)

// The commands follow the released layout, whose decoders ignore them.
func TestAdvisedCommandsLayout(t *testing.T) {
	infoWith := func(advice *Advice) *ClusterInfo {
		return &ClusterInfo{Health: &ClusterHealth{Diagnosis: []Diagnosis{{Kind: "k", Affected: []Affected{{Text: "a", Advice: advice}}}}}}
	}
	want := infoWith(&Advice{[]AdvisedCommand{{[]string{"a", "b"}, true}}})
	data := want.Append(nil)
	commands, _ := hex.DecodeString(strings.ReplaceAll("01000000 0f000000 01 02000000 01000000 61 01000000 62", " ", ""))
	if !bytes.Contains(data, commands) || len(data) != len(infoWith(nil).Append(nil))+len(commands) {
		t.Errorf("encoded %x", data)
	}
	var got ClusterInfo
	err := got.Decode(data)
	if err != nil || !reflect.DeepEqual(got.Health.Diagnosis, want.Health.Diagnosis) {
		t.Errorf("decoded %+v, %v", got.Health, err)
	}
}
