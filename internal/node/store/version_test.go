package store

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

func TestReplicasWaitForTheOldestVersion(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		r := newEmptyRig(t, vfs.NewMem(1), "", metadata.Config{}, nil)
		if r.parts.AwaitFirstSync(t.Context(), time.Second) {
			t.Error("replicas may start below the version")
		}
		r.raiseVersion()
		if !r.parts.AwaitFirstSync(t.Context(), time.Second) {
			t.Error("replicas may not start after the raise")
		}
	})
}
