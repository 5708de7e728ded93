package bench

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/client"
)

// compressionCounter is a client hook that sums the sizes of acknowledged batches.
type compressionCounter struct{ plain, sent atomic.Int64 }

// OnCompression counts a batch.
func (c *compressionCounter) OnCompression(_ string, plainBytes, sentBytes int) {
	c.plain.Add(int64(plainBytes))
	c.sent.Add(int64(sentBytes))
}

// ratio returns the bytes sent per uncompressed byte, or 0 without compression.
func (c *compressionCounter) ratio() float64 {
	return float64(c.sent.Load()) / float64(max(c.plain.Load(), 1))
}

var errNoCompression = errors.New("does not accept compressed batches")

// checkCompression fails if the client would fall back to plain batches, so that the run would not measure what was asked for.
func (r *runner) checkCompression(ctx context.Context, c *client.Client) error {
	if r.plan.Compression == client.NoCompression {
		return nil
	}
	caps, err := c.Capabilities(ctx)
	if err == nil && !caps.Compression {
		return fmt.Errorf("--compression %v: %s %w", r.plan.Compression, r.target.Name, errNoCompression)
	}
	return err
}

// messageCosts are the metrics of compression, in the order in which costPerMessage returns them.
var messageCosts = [...]struct {
	name string
	most float64 // target, relative to plain batches
}{{"bytes stored", 0.35}, {"bytes replicated", 0.35}, {"server CPU per message", 0.5}}

// compression compares what a message costs the nodes when the client compresses it and when it does not.
// The fixed cost of a request weighs less in a batch of the producer's default size than in a small one, so it measures both.
func (c *ClusterSuite) compression(ctx context.Context) ([]Metric, error) {
	var all []Metric
	for _, batch := range []int{100, 1000} {
		figures, err := c.compressionOfBatches(ctx, batch)
		if errors.Is(err, errNoCompression) {
			say(c.Progress, "  skipped: %s %v", c.Executable, errNoCompression)
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		all = append(all, figures...)
	}
	return all, nil
}

func (c *ClusterSuite) compressionOfBatches(ctx context.Context, batch int) ([]Metric, error) {
	codecs := []client.Compression{client.NoCompression, client.Zstd, client.LZ4}
	runs := make([][len(messageCosts)][]float64, len(codecs))
	for round := range c.Rounds {
		for i, codec := range codecs {
			costs, err := c.costPerMessage(ctx, codec, batch)
			if err != nil {
				return nil, fmt.Errorf("round %d, compression %v: %w", round+1, codec, err)
			}
			say(c.Progress, "  round %d: batches of %d, compression %v, per message: %.0f B stored, %.0f B replicated, %.2f µs of server CPU",
				round+1, batch, codec, costs[0], costs[1], costs[2]*1e6)
			for k, v := range costs {
				runs[i][k] = append(runs[i][k], v)
			}
		}
	}
	var out []Metric
	for i := 1; i < len(codecs); i++ {
		for k, cost := range messageCosts {
			plain := median(runs[0][k])
			if plain <= 0 {
				return nil, errors.New(cost.name + ": nothing was measured; this row needs Linux's /proc")
			}
			what := fmt.Sprintf("%d × 1 KB of JSON, %v ÷ plain: %s", batch, codecs[i], cost.name)
			out = append(out, newMetric(what, median(runs[i][k])/plain, "", 0, cost.most))
		}
	}
	return out, nil
}

// costPerMessage does one run on a new cluster and without warm-up, so that the segment files hold exactly the messages that were
// counted. One node has all primaries: whatever the other two read from their sockets is replication.
func (c *ClusterSuite) costPerMessage(
	ctx context.Context, codec client.Compression, batch int,
) (costs [len(messageCosts)]float64, err error) {
	p := c.plan(func(p *Plan) {
		p.Compression, p.Payload, p.BatchMessages, p.MessageBytes, p.WarmUp = codec, PayloadJSON, batch, 1000, 0
	})
	err = c.with(ctx, stillPrimaries, func(x *fixture) (err error) {
		const primary = 0
		if p.Topic, err = x.newTopic(ctx, p.Durability, make([]int, p.Partitions)); err != nil {
			return err
		}
		_, before, err := x.replicatedBytes(ctx, primary)
		if err != nil {
			return err
		}
		res, err := Run(ctx, p, x.target(), nil)
		if err != nil {
			return err
		}
		stored, after, err := x.replicatedBytes(ctx, primary)
		if err != nil {
			return err
		}
		var cpu float64
		for _, n := range res.Nodes {
			cpu += n.CPUSeconds
		}
		messages := float64(res.Produce.Messages)
		costs = [...]float64{float64(stored) / messages, float64(after-before) / messages, cpu / messages}
		return res.Err()
	})
	return costs, err
}

// replicatedBytes returns the size of all nodes' segments, and what the nodes other than primary have read since they started. A send is
// acknowledged by a majority, so it first waits for the slower follower.
func (f *fixture) replicatedBytes(ctx context.Context, primary int) (stored, received uint64, err error) {
	ctx, cancel := context.WithTimeout(ctx, faultLimit)
	defer cancel()
	nodes := f.cluster.Nodes()
	for sizes := make([]uint64, len(nodes)); ; {
		for i, n := range nodes {
			sizes[i] = sizeOfFiles(filepath.Join(n.Data(), "streams"))
		}
		if slices.Min(sizes) == slices.Max(sizes) {
			stored = sizes[0] * uint64(len(sizes))
			break
		}
		if err := pause(ctx, 20*time.Millisecond); err != nil {
			return 0, 0, fmt.Errorf("the nodes store different amounts, %v bytes: %w", sizes, err)
		}
	}
	for i, n := range nodes {
		u, err := ReadUsage(n.PID())
		if err != nil {
			return 0, 0, fmt.Errorf("this row needs Linux's /proc: %w", err)
		}
		if i != primary {
			received += u.ReadCalls
		}
	}
	return stored, received, nil
}
