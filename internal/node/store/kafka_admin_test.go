package store

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

func TestLogSizeIncludesControlRecords(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		k := newKafkaRig(t)
		for offset := range uint64(20) {
			k.say(0, strings.Repeat("x", 32<<10))
			_, err := k.do(&wire.StoreConsumerOffset{
				Consumer: wire.SingleConsumer(wire.ID(1)), Stream: wire.Name("s"), Topic: wire.Name("t"), Offset: offset,
			})
			k.require(err)
		}
		synctest.Wait()
		part := k.part
		file, err := k.r.parts.cfg.FS.Stat(part.raft.Log().Segments()[0].File)
		if size, _ := part.LogSize(); err != nil || size != uint64(file.Size) || size <= part.Stats().Bytes {
			t.Errorf("%d bytes are reported for a file of %d, with %d in records: %v", size, file.Size, part.Stats().Bytes, err)
		}
	})
}
