package server_test

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
)

// The survivor of three idle nodes logs the loss of quorum, although no request and no election tells it.
func TestQuorumLossIsLogged(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		log := new(fleet.LogText)
		f.Log = slog.NewTextHandler(log, nil)
		n := fleet.StartNodes(f, nil)
		survivor := n.Leader()
		// await waits for a line of the survivor after the previous one.
		read := 0
		await := func(line string) {
			t.Helper()
			line = strings.Replace(line, "on=survivor", fmt.Sprint("on=", survivor), 1)
			fleet.Eventually(t, func() bool { return strings.Contains(log.String()[read:], line) })
			read += strings.Index(log.String()[read:], line)
		}
		await(`msg="leader elected" on=survivor group=metadata`)
		n.Isolate(survivor, true)
		await(`msg="peer lost" on=survivor`)
		await(`level=ERROR msg="quorum lost" on=survivor`)
		n.Isolate(survivor, false)
		await(`msg="quorum restored" on=survivor`)
	})
}
