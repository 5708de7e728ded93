package server

import (
	"log/slog"
	"strings"
	"testing"
	"time"
)

// The survivor of three idle nodes logs the loss of quorum, although no request and no election tells it.
func TestQuorumLossIsLogged(t *testing.T) {
	t.Parallel()
	logs := []*logText{{}, {}, {}}
	var starting int
	n := startNodes(t, 3, func(c *Config) { c.Cluster.HeartbeatTimeout, starting = 200*time.Millisecond, c.ReplicaID },
		func(o *options) { o.log = slog.New(slog.NewTextHandler(logs[starting], nil)) })
	survivor := n.leader()
	// await waits for a line after the previous one.
	read := 0
	await := func(line string) {
		t.Helper()
		eventually(t, func() bool { return strings.Contains(logs[survivor].String()[read:], line) })
		read += strings.Index(logs[survivor].String()[read:], line)
	}
	await(`msg="leader elected" group=metadata`)
	n.net.isolate(survivor, 3, true)
	await(`msg="peer lost"`)
	await(`level=ERROR msg="quorum lost"`)
	n.net.isolate(survivor, 3, false)
	await(`msg="quorum restored"`)
}
