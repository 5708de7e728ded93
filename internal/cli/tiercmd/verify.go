package tiercmd

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/internal/cli/review"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

type tierVerifyCmd struct {
	tierScope `embed:""`
	Deep      bool `name:"deep" help:"Download every object and verify all its checksums."`

	GiveUp             []string `name:"give-up" placeholder:"PARTITION:START" help:"Make consumers skip these lost objects of one topic, or \"all\"."`
	Force              bool     `name:"force" help:"With --give-up: proceed although a replica is unreachable, or still has the segment."`
	review.ConfirmFlag `embed:""`
}

// Help says what is read.
func (*tierVerifyCmd) Help() string {
	return "A node reads the footer of each object, which finds missing, archived and truncated objects. " +
		"Those whose segments are still local are then uploaded again. " +
		"The exit code is 1 if an object is missing or corrupt, or could not be checked.\n\n" +
		"If an object cannot be restored, --give-up turns its offsets into a gap, and keeps all other records. It cannot be undone."
}

// verifiedObjects is the result for a whole partition.
type verifiedObjects struct {
	Topic     string `json:"topic"`
	Partition uint32 `json:"partition_id"`
	apijson.TierVerification
}

// Run verifies the partitions one after the other, which bounds the load on the store.
func (c *tierVerifyCmd) Run(inv *core.Invocation) error {
	if c.Force && len(c.GiveUp) == 0 {
		return core.BadUsage("--force needs --give-up")
	}
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	topics, err := c.topics(inv, conn)
	switch {
	case err != nil:
		return tierFailed(err, "find the tiered topics")
	case len(c.GiveUp) > 0 && c.Topic.Typed == "":
		return core.BadUsage("--give-up needs a topic")
	case len(topics) == 0:
		return errors.New("there are no tiered topics to verify")
	case !topics[0].Enabled:
		return fmt.Errorf("topic %s is not tiered", tieredTopicName(&topics[0]))
	}
	if len(c.GiveUp) > 0 {
		return c.giveUp(inv, conn, topics[0])
	}
	results, err := c.verifyTopics(inv, conn, topics)
	return printVerifiedObjects(inv, results, err)
}

// verifyTopics skips the partitions without a primary, and stops at any other failure. It returns its results along with the error.
func (c *tierVerifyCmd) verifyTopics(inv *core.Invocation, conn *client.Client, topics []wire.TieredTopic) ([]verifiedObjects, error) {
	results, shownAt := []verifiedObjects{}, time.Now()
	var skipped []error
	for _, t := range topics {
		name, stream, topic := tieredTopicName(&t), core.ClientName(wire.ID(t.StreamID)), core.ClientName(wire.ID(t.TopicID))
		if t.Unavailable > 0 && len(t.Partitions) == 0 { // a request to such a partition would wait for the whole timeout
			if described, err := conn.TieredTopic(inv.Ctx, stream, topic); err == nil {
				t = *described
			}
		}
		for partition := range t.PartitionsCount {
			sum, err := sumVerifications(func(from uint64) (*wire.TierVerification, error) {
				if int(partition) < len(t.Partitions) && !t.Partitions[partition].Known {
					return nil, wire.ErrTransientNotAccepted
				}
				if time.Since(shownAt) >= core.WatchEvery && !inv.Out.Quiet {
					shownAt = time.Now()
					_, _ = fmt.Fprintf(inv.Stderr, "Verifying %s, partition %d, offset %d\n", output.Escape(name), partition, from)
				}
				return conn.VerifyTier(inv.Ctx, stream, topic, partition, client.VerifyTierOptions{From: from, Deep: c.Deep})
			})
			results = append(results, verifiedObjects{name, partition, apijson.TierVerificationOf(&sum)})
			if errors.Is(err, wire.ErrTransientNotAccepted) && inv.Ctx.Err() == nil {
				skipped = append(skipped, fmt.Errorf("could not verify %s, partition %d: it is unavailable", name, partition))
			} else if err != nil {
				return results, errors.Join(append(skipped, tierFailed(err, "verify %s, partition %d", name, partition))...)
			}
		}
	}
	return results, errors.Join(skipped...)
}

// sumVerifications adds up the pages of a partition. After a failure, the sum has More.
func sumVerifications(page func(from uint64) (*wire.TierVerification, error)) (wire.TierVerification, error) {
	sum := wire.TierVerification{More: true}
	for sum.More {
		v, err := page(sum.Next)
		if err != nil {
			return sum, err
		}
		if v.More && v.Next <= sum.Next {
			return sum, fmt.Errorf("the verification does not advance at offset %d", sum.Next)
		}
		sum.Objects, sum.Bytes, sum.Problems = sum.Objects+v.Objects, sum.Bytes+v.Bytes, append(sum.Problems, v.Problems...)
		sum.More, sum.Next = v.More, v.Next
	}
	return sum, nil
}

// printVerifiedObjects returns an error if an object has a problem, or if failure has left some unchecked.
func printVerifiedObjects(inv *core.Invocation, results []verifiedObjects, failure error) error {
	sheet := output.Sheet{Header: []string{"Topic", "Partition", "Start", "End", "Problem", "Object"}, Doc: results}
	var objects, bytes uint64
	var local int
	for _, r := range results {
		objects, bytes = objects+r.Objects, bytes+r.Bytes
		for _, p := range r.Problems {
			if p.Local {
				local, p.Cause = local+1, p.Cause+" (still local)"
			}
			sheet.Rows = append(sheet.Rows, []string{r.Topic, fmt.Sprint(r.Partition), fmt.Sprint(p.Start), fmt.Sprint(p.End), p.Cause, p.Object})
		}
	}
	if len(sheet.Rows) > 0 {
		inv.Out.Sheet(sheet)
	}
	switch {
	case failure != nil:
		return failure
	case len(sheet.Rows) > 0:
		return core.WithAdvice(
			fmt.Sprintf("missing or corrupt: %d of %s", len(sheet.Rows), render.Plural(objects, "object")),
			adviseOnLostObjects(local, len(sheet.Rows)-local),
		)
	}
	inv.Out.Done(results, "Verified %s (%s) in %s", render.Plural(objects, "object"), units.Size(bytes),
		render.Plural(uint64(len(results)), "partition"))
	return nil
}

func adviseOnLostObjects(local, offloaded int) string {
	var advice []string
	if local > 0 {
		advice = append(advice, "Segments that are still local have lost no record, and are being uploaded again unless uploads are paused.")
	}
	if offloaded > 0 {
		advice = append(advice, `Restore the objects that are not local. If one is lost for good, give up its records with `+
			`"whippet tier verify TOPIC --give-up PARTITION:START", or delete ALL records before its end with `+
			`"whippet topic trim-prefix TOPIC -p PARTITION -o END".`)
	}
	return strings.Join(advice, " ")
}
