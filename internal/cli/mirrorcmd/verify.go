package mirrorcmd

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

type mirrorVerifyCmd struct {
	mirrorTopicArgs `embed:""`
}

// Help says what is compared.
func (*mirrorVerifyCmd) Help() string {
	return "It reads the offsets that both sides have, and compares keys, values, headers and timestamps. " +
		"The exit code is 1 if they differ, the mirror lacks a topic or its oldest records, or a partition cannot be read. " +
		"In a compacted topic, it cannot tell a lost record from a compacted one."
}

// verifiedPartition is the result for a whole partition.
type verifiedPartition struct {
	Topic     string `json:"topic"`
	Partition uint32 `json:"partition_id"`
	apijson.MirrorVerification
}

// Run compares the partitions one after the other, which bounds the load on the source.
func (c *mirrorVerifyCmd) Run(inv *core.Invocation) error {
	var results []verifiedPartition
	err := c.withClient(inv, "verify", func(conn *client.Client) error {
		m, err := conn.Mirror(inv.Ctx, c.Name)
		if err != nil {
			return err
		}
		if results, err = selectMirrorPartitions(m, c.Topics); err != nil {
			return err
		}
		shownAt := time.Now()
		for i := range results {
			p := &results[i]
			if p.Difference != "" { // it has no copy
				continue
			}
			err := p.compare(func(from uint64) (*wire.MirrorVerification, error) {
				if time.Since(shownAt) >= core.WatchEvery && !inv.Out.Quiet {
					shownAt = time.Now()
					_, _ = fmt.Fprintf(inv.Stderr, "%d of %d partitions compared; at %s, partition %d, offset %d\n",
						i, len(results), output.Escape(p.Topic), p.Partition, from)
				}
				return conn.VerifyMirror(inv.Ctx, c.Name, p.Topic, p.Partition, from)
			})
			if errors.Is(err, wire.ErrMirrorSource) {
				p.Difference = "not compared: " + err.Error()
			} else if err != nil {
				return fmt.Errorf("%s, partition %d: %w", p.Topic, p.Partition, err)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return printVerification(inv, results)
}

// selectMirrorPartitions returns the partitions of the named topics, or of all. A topic without a copy has one entry, with its result.
func selectMirrorPartitions(m *wire.MirrorStatus, names []string) (selected []verifiedPartition, _ error) {
	for _, name := range names {
		if !slices.ContainsFunc(m.Topics, func(t wire.MirrorTopic) bool { return t.Name == name }) &&
			!slices.ContainsFunc(m.Missing, func(t wire.MirrorMissingTopic) bool { return t.Name == name }) {
			return nil, fmt.Errorf("it has no topic %q", name)
		}
	}
	for _, t := range m.Topics {
		if len(names) == 0 || slices.Contains(names, t.Name) {
			for _, p := range t.Partitions {
				selected = append(selected, verifiedPartition{Topic: t.Name, Partition: p.ID})
			}
		}
	}
	for _, t := range m.Missing {
		if len(names) == 0 || slices.Contains(names, t.Name) {
			selected = append(selected, verifiedPartition{t.Name, 0, apijson.MirrorVerification{Difference: "missing: " + missingReason(t)}})
		}
	}
	if len(selected) == 0 {
		return nil, fmt.Errorf("it has no partitions to compare (its topic pattern is %s)", m.Settings.Topics)
	}
	return selected, nil
}

// compare adds up steps until the first difference, or the end that the first step reports: a busy partition never reaches a later one.
func (p *verifiedPartition) compare(step func(from uint64) (*wire.MirrorVerification, error)) error {
	for first := true; first || p.Difference == "" && p.Next < p.End; first = false {
		v, err := step(p.Next)
		switch {
		case err != nil:
			return err
		case first:
			p.From, p.End = v.From, v.End
		case v.Next <= p.Next && v.Difference == "":
			return fmt.Errorf("the comparison does not advance at offset %d of %d", p.Next, p.End)
		}
		p.Next, p.Records, p.Compacted, p.Difference = v.Next, p.Records+v.Records, p.Compacted+v.Compacted, v.Difference
	}
	return nil
}

// printVerification returns an error if a partition differs.
func printVerification(inv *core.Invocation, results []verifiedPartition) error {
	sheet := output.Sheet{Header: []string{"Topic", "Partition", "From", "To", "Equal records", "Compacted", "Result"}, Doc: results}
	var different, records uint64
	for _, p := range results {
		result := "equal"
		if records += p.Records; p.Difference != "" {
			result, different = p.Difference, different+1
		}
		sheet.Rows = append(sheet.Rows, []string{
			p.Topic, fmt.Sprint(p.Partition), fmt.Sprint(p.From), fmt.Sprint(p.Next), fmt.Sprint(p.Records), fmt.Sprint(p.Compacted), result,
		})
	}
	if inv.Out.Sheet(sheet); different > 0 {
		return fmt.Errorf("the mirror differs from its source, or was not compared, in %s", render.Plural(different, "partition"))
	}
	inv.Out.Line("No differences in %s of %s", render.Plural(records, "record"), render.Plural(uint64(len(results)), "partition"))
	return nil
}
