package kafka_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

// MirrorMaker sets the configs that a source topic overrides, and deletes all others that the source knows.
func TestDeletingAnUnknownConfigSucceeds(t *testing.T) {
	n := start(t)
	n.dial().mustCreate("t", 1)
	admin := n.admin()
	changes := []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: "remote.log.copy.disable"}, {Name: "retention.ms", Value: new("1000")}}
	if err := must(admin.AlterTopicConfigs(n.ctx, changes, "t"))[0].Err; err != nil {
		t.Fatal(err)
	}
	if got := n.configs(admin, "t"); len(got) != 1 || got["retention.ms"] != "1000" {
		t.Errorf("the configs are %v", got)
	}
}
