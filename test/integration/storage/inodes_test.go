package storage

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// The test follows the advice of the health check: after a restart, deleting a topic ends the shortage.
func TestNodesWithoutInodesRestartAndDeleteATopic(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		for cause, exhaust := range map[string]func(*inodeRig){"partitions": (*inodeRig).createTooMany, "another program": (*inodeRig).takeRest} {
			t.Run(fmt.Sprintf("%d nodes/%s", nodes, cause), func(t *testing.T) {
				t.Parallel()
				fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
					r := newInodeRig(f, nodes)
					exhaust(r)
					r.expectShortage()
					r.restart()
					r.expectShortage()
					f.Expect(1, "a")
					r.expectQuietLog()
					f.With(1, func(ctx context.Context, c *client.Client) error { return c.DeleteTopic(ctx, "s", "large") })
					for _, n := range f.Running {
						f.Await("free inodes", func() bool { return !n.Host.SpaceLow() })
					}
					f.Await("a healthy cluster", func() bool { return len(r.findings()) == 0 })
					time.Sleep(time.Second) // virtual: the leaders learn that their followers have space
					f.Send(1, "b")
					f.Expect(1, "a", "b")
				})
			})
		}
	}
}

// inodeRig is a cluster whose disks have 400 inodes each.
type inodeRig struct {
	*fleet.Fleet

	nodes int
	log   fleet.LogText
}

func newInodeRig(f *fleet.Fleet, nodes int) *inodeRig {
	r := &inodeRig{Fleet: f, nodes: nodes}
	f.Log = slog.NewTextHandler(&r.log, &slog.HandlerOptions{Level: slog.LevelWarn})
	for i := 1; i <= nodes; i++ {
		f.Disks[i] = vfs.NewMem(uint64(i))
		f.Disks[i].SetInodes(400)
	}
	r.startAll()
	f.CreateTopic(1)
	f.Send(1, "a")
	return r
}

func (r *inodeRig) startAll() {
	for i := 1; i <= r.nodes; i++ {
		r.Start(i, func(c *server.Config) {
			if r.nodes > 1 {
				fleet.Founder(i, r.nodes)(c)
			}
		})
	}
}

func (r *inodeRig) createLarge(partitions uint32) {
	r.With(1, func(ctx context.Context, c *client.Client) error {
		_, err := c.CreateTopic(ctx, "s", "large", client.TopicConfig{Partitions: partitions})
		return err
	})
}

func (r *inodeRig) createTooMany() { r.createLarge(125) }

func (r *inodeRig) takeRest() {
	r.createLarge(40)
	r.Await("the files of the partitions", func() bool { return r.Disks[1].UsedInodes() > 3*40 && r.Running[1].CheckReady() == nil })
	r.fillDisks()
}

// fillDisks lets another program create files for as long as that succeeds.
func (r *inodeRig) fillDisks() {
	for _, disk := range r.Disks {
		for i, err := 0, error(nil); err == nil; i++ {
			err = disk.MkdirAll(fmt.Sprint("/other-", i))
		}
	}
}

func (r *inodeRig) restart() {
	for i, n := range r.Running {
		_ = n.Close(r.T.Context()) // it reports the checkpoints that it could not write
		delete(r.Running, i)
	}
	r.fillDisks() // again, since the shutdown may have freed some
	r.startAll()
}

func (r *inodeRig) findings() (findings []wire.HealthFinding) {
	r.With(1, func(ctx context.Context, c *client.Client) error {
		info, err := c.ClusterInfo(ctx, wire.GetClusterInfo{Health: true})
		if err == nil {
			findings = info.Health.Findings
		}
		return err
	})
	return findings
}

func (r *inodeRig) expectShortage() {
	r.Await("health to name the inodes of each node", func() bool {
		others := func(f wire.HealthFinding) bool { return !strings.Contains(f.Problem, "out of inodes; delete topics") }
		return len(slices.DeleteFunc(r.findings(), others)) == r.nodes
	})
	r.With(1, func(ctx context.Context, c *client.Client) error {
		_, err := c.Send(ctx, "s", "t", wire.PartitionID(0), client.Message{Payload: []byte("refused")})
		if !errors.Is(err, wire.ErrCannotAppendMessage) {
			return fmt.Errorf("send: got %v, want %w", err, wire.ErrCannotAppendMessage)
		}
		return nil
	})
}

var logMessage = regexp.MustCompile(`msg="[^"]*"`)

// expectQuietLog fails if the nodes together repeat a warning more than once a second.
func (r *inodeRig) expectQuietLog() {
	const seconds = 20
	from := len(r.log.String())
	time.Sleep(seconds * time.Second) // virtual
	counts := map[string]int{}
	for _, message := range logMessage.FindAllString(r.log.String()[from:], -1) {
		counts[message]++
	}
	for message, count := range counts {
		if count > seconds {
			r.T.Errorf("%d times in %d s: %s", count, seconds, message)
		}
	}
}
