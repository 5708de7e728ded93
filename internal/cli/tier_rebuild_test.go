package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/internal/testkit/simstore"
	"github.com/whippetmq/whippet/internal/testkit/testwait"
	"github.com/whippetmq/whippet/objstore"
	"github.com/whippetmq/whippet/whippettest"
)

func TestTierRebuild(t *testing.T) {
	t.Parallel()
	objects, dir := simstore.New(), t.TempDir()
	commandsOn(t, startWithOffloaded(t, objects), "tcp")("user create reader password", 0, "")
	save := func(name string) {
		if err := objstore.Write(t.Context(), objstore.Directory(dir), name, objects.Content(name)); err != nil {
			t.Fatal(err)
		}
	}
	object := objects.Names("/data/")[0]
	cluster, rest, _ := strings.Cut(object, "/")
	name, _ := tier.ParseName(rest)
	run, rebuild := commandsOn(t, whippettest.Start(t), "tcp"), "tier rebuild "+dir
	run(rebuild, 1, "no objects of another cluster")
	run(rebuild+" ..", 1, "invalid cluster")
	run(rebuild+" --topic t", 2, "need --set")
	save(object)
	run(rebuild, 1, "no intact recovery point.*--set SET --topic NAME")

	var point *tier.Point
	testwait.For(t, "a recovery point", func() bool {
		point, _, _ = tier.NewestPoint(t.Context(), tier.NewArchive(objects, cluster), nil)
		return point != nil && len(point.Locked) > 0
	})
	save(cluster + "/" + point.Name())
	expectOutput(t, rebuild+" --dry-run --json", 0, `"dry_run":true.*"topic":"shop.orders","partition_id":1,"start":0,"end":1,`)
	run(rebuild+" --target "+dir, 1, "not reachable from here.*--target")
	run(rebuild, 0, `shop.orders \| 1 +\| 0 +\| 1 .*Rebuilt 2 partitions.*need a new password.*reader`)
	run(rebuild+" --set 999 --topic copy", 1, "no objects of set 999")
	run(fmt.Sprint(rebuild, " --topic copy --set ", name.Group.Created()), 0, `copy +\| 1 +\| 0 +\| 1 `)
	run("tier verify --deep", 0, "Verified 2 objects")
}
