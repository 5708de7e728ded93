package metadata

import (
	"fmt"
	"testing"

	"github.com/whippetmq/whippet/wire"
)

func TestKafkaNamesExceedTheTopicLimitOfAStream(t *testing.T) {
	if testing.Short() {
		t.Skip("slow under the race detector, and sequential")
	}
	r, root := newRig(t, Config{})
	r.raise(v11LargeStreams.Version() - 1)
	for i := range maxTopicsPerStream {
		checkCode(t, r.createKafkaTopic(r.actor(RootUser), fmt.Sprint("t", i)), 0)
	}
	checkCode(t, r.createKafkaTopic(r.actor(RootUser), "last"), wire.ErrTooManyTopics)
	r.raise(v11LargeStreams.Version())
	checkCode(t, r.createKafkaTopic(r.actor(RootUser), "last"), 0)
	checkCode(t, root.do(&wire.CreateTopic{Stream: wire.Name(KafkaStream), Name: "iggy"}), wire.ErrTooManyTopics)
	r.checkRestorable()

	backup, err := ReadBackup(r.m.Catalog().Backup())
	if err != nil {
		t.Fatal(err)
	}
	last := backup.KafkaTopic("last")
	entry := (&RestoreTopic{Stream: *backup.StreamByID(last.Stream), Topic: last}).Append(nil)
	target, _ := newRig(t, Config{})
	target.raise(v11LargeStreams.Version() - 1)
	checkCode(t, target.do(&Command{Operation: OpRestoreTopic, Body: entry}), wire.ErrFeatureUnavailable)
	target.raise(v11LargeStreams.Version())
	checkCode(t, target.do(&Command{Operation: OpRestoreTopic, Body: entry}), 0)
	if got := target.checkRestorable().Catalog().KafkaTopic("last"); got == nil || got.ID != maxTopicsPerStream {
		t.Errorf("restored: %+v", got)
	}
}
