package tiercmd

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/wire"
)

// lostObject is an object to give up.
type lostObject struct {
	Partition uint32 `json:"partition_id"`
	Start     uint64 `json:"start_offset"`
	End       uint64 `json:"end_offset"`
	Cause     string `json:"cause"`
	Object    string `json:"object"`
}

func (o lostObject) String() string {
	return fmt.Sprintf("partition %d, offsets %d to %d", o.Partition, o.Start, o.End-1)
}

// giveUp shows the selected objects, and gives them up in the order of their offsets, as the server requires.
func (c *tierVerifyCmd) giveUp(inv *core.Invocation, conn *client.Client, t wire.TieredTopic) error {
	find := c.findNamed
	if slices.Equal(c.GiveUp, []string{"all"}) {
		find = c.findAllLost
	}
	lost, err := find(inv, conn, t)
	if err != nil {
		return err
	}
	slices.SortFunc(lost, func(a, b lostObject) int {
		return cmp.Or(cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Start, b.Start))
	})
	lost = slices.Compact(lost)
	var offsets uint64
	for _, o := range lost {
		inv.Out.Line("Lost: %s (%s)", o, o.Cause)
		offsets += o.End - o.Start
	}
	what := fmt.Sprintf("%s of %s (%s)", render.Plural(uint64(len(lost)), "object"), tieredTopicName(&t), render.Plural(offsets, "offset"))
	if err := c.Confirm(inv, "Give up %s? This cannot be undone.", what); err != nil {
		return err
	}
	options := client.GiveUpOptions{Force: c.Force}
	for i, o := range lost {
		err := conn.GiveUpObject(inv.Ctx, client.ID(t.StreamID), client.ID(t.TopicID), o.Partition, o.Object, options)
		if core.NoExtension(err) {
			err = errors.New("that requires Whippet 0.4 and a TCP, QUIC or WebSocket connection")
		}
		if err != nil {
			return tierFailed(err, "give up %s (%d of %d done)", o, i, len(lost))
		}
	}
	inv.Out.Done(lost, "Gave up %s", what)
	return nil
}

func (c *tierVerifyCmd) findAllLost(inv *core.Invocation, conn *client.Client, t wire.TieredTopic) (lost []lostObject, _ error) {
	results, err := c.verifyTopics(inv, conn, []wire.TieredTopic{t})
	for _, r := range results {
		for _, p := range r.Problems {
			if !p.Local {
				lost = append(lost, lostObject{r.Partition, p.Start, p.End, p.Cause, p.Object})
			}
		}
	}
	if err == nil && len(lost) == 0 {
		err = errors.New("found no offloaded object that is lost; only --deep finds all corrupt ones")
	}
	return lost, err
}

// findNamed verifies one page from each named object on, instead of the whole topic.
func (c *tierVerifyCmd) findNamed(inv *core.Invocation, conn *client.Client, t wire.TieredTopic) (lost []lostObject, _ error) {
	for _, text := range c.GiveUp {
		left, right, _ := strings.Cut(text, ":")
		partition, badPartition := strconv.ParseUint(left, 10, 32)
		start, badStart := strconv.ParseUint(right, 10, 64)
		if badPartition != nil || badStart != nil {
			return nil, core.BadUsage(`--give-up: expected PARTITION:START or only "all", got %q`, text)
		}
		from := client.VerifyTierOptions{From: start, Deep: true}
		page, err := conn.VerifyTier(inv.Ctx, client.ID(t.StreamID), client.ID(t.TopicID), uint32(partition), from)
		if err != nil {
			return nil, tierFailed(err, "verify %s, partition %d", tieredTopicName(&t), partition)
		}
		if len(page.Problems) == 0 || page.Problems[0].Start != start {
			return nil, fmt.Errorf("partition %d has no lost object that starts at offset %d", partition, start)
		}
		p := page.Problems[0]
		lost = append(lost, lostObject{uint32(partition), p.Start, p.End, p.Cause, p.Object})
	}
	return lost, nil
}
