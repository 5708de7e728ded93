package groupcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/lookup"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

// lagConcurrency is the number of topics that are queried at once.
const lagConcurrency = 8

// consumerLagCmd lists the lag of every group, consumer and queue in the cluster, in a stream or in a topic.
type consumerLagCmd struct {
	Stream        core.Ident `arg:"" optional:"" name:"stream" help:"Stream ID or name, or a Kafka topic name. Default: all streams."`
	Topic         core.Ident `arg:"" optional:"" name:"topic" help:"Topic ID or name. Default: all topics."`
	core.ListMode `embed:""`
}

// topicLagView is the lag of one group or consumer on one topic.
type topicLagView struct {
	Stream string `json:"stream"`
	Topic  string `json:"topic"`
	readerView
	Queue *apijson.QueueCounts `json:"queue,omitempty"`
}

// Run prints one row per group or consumer, largest lag first. If a topic cannot be queried, it prints the other rows and fails.
func (c *consumerLagCmd) Run(inv *core.Invocation) error {
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	inv.ResolveScope(conn, &c.Stream, &c.Topic)
	topics, err := c.topics(inv.Ctx, conn)
	if errors.Is(err, wire.ErrCannotReadMessage) && c.Topic.Typed == "" {
		topics, err = lookup.TopicsDespiteLoss(inv.Ctx, conn, c.Stream)
	}
	if err != nil {
		return core.Failed(err, "list topics")
	}
	queues, queuesErr := queueLags(inv.Ctx, conn, c.Stream, c.Topic)
	pool := lagPool{inv: inv, idle: make(chan *client.Client, lagConcurrency), list: listedReaders}
	defer pool.close()
	pool.idle <- conn
	views, err := lagOf(pool, topics)
	views, err = append(views, queues...), errors.Join(err, queuesErr)
	if err != nil && len(views) == 0 {
		return err
	}
	slices.SortStableFunc(views, func(a, b topicLagView) int { return cmp.Compare(b.Messages, a.Messages) })
	inv.Out.Sheet(c.sheet(views, inv.Out.Terse && len(queues) > 0))
	if err == nil {
		lookup.WarnOfBlocked(inv, c.Stream, c.Topic, nil)
	}
	return err
}

// sheet has the columns of queues only on request, because scripts read the piped table.
func (c *consumerLagCmd) sheet(views []topicLagView, queueColumns bool) output.Sheet {
	s := output.Sheet{Header: []string{"Stream", "Topic", "Kind", "Name", "Members", "Lag", "Lag Time"}, Doc: views, List: c.List()}
	if queueColumns {
		s.Header = append(s.Header, "Locked", "Delayed", "Dead")
	}
	for _, v := range views {
		members, locked, delayed, dead := fmt.Sprint(v.Members), "-", "-", "-"
		if q := v.Queue; q != nil {
			members, locked, delayed, dead = "-", fmt.Sprint(q.Locked), fmt.Sprint(q.Delayed), fmt.Sprint(q.Dead)
		}
		lag, lagTime := v.lagCells()
		row := []string{v.Stream, v.Topic, v.Kind, cmp.Or(v.Name, fmt.Sprint(v.ID)), members, lag, lagTime, locked, delayed, dead}
		s.Rows = append(s.Rows, row[:len(s.Header)])
	}
	return s
}

// topics returns the topics that the arguments select.
func (c *consumerLagCmd) topics(ctx context.Context, conn *client.Client) ([]core.TopicArgs, error) {
	if c.Topic.Typed != "" {
		t, err := conn.Topic(ctx, c.Stream.Name(), c.Topic.Name())
		if err != nil {
			return nil, err
		}
		return []core.TopicArgs{{StreamArg: core.StreamArg{Stream: c.Stream}, Topic: core.Named(t.Name)}}, nil
	}
	streams := []core.Ident{c.Stream}
	if c.Stream.Typed == "" {
		all, err := conn.Streams(ctx)
		if err != nil {
			return nil, err
		}
		streams = nil
		for _, s := range all {
			streams = append(streams, core.Named(s.Name))
		}
	}
	var topics []core.TopicArgs
	for _, stream := range streams {
		s, err := conn.Stream(ctx, stream.Name())
		if errors.Is(err, client.ErrNotFound) && c.Stream.Typed == "" {
			continue // deleted since it was listed
		}
		if err != nil {
			return nil, err
		}
		for _, t := range s.Topics {
			topics = append(topics, core.TopicArgs{StreamArg: core.StreamArg{Stream: core.Named(s.Name)}, Topic: core.Named(t.Name)})
		}
	}
	return topics, nil
}

// lagPool gives each running query its own connection. A node answers the requests of a connection in order, so a topic with an
// unreachable partition would delay all others until they time out too.
type lagPool struct {
	inv  *core.Invocation
	idle chan *client.Client
	list func(context.Context, *client.Client, core.TopicArgs) ([]core.Reader, error)
}

// readers calls list on an idle or a new connection. A topic that has been deleted has no readers.
func (p lagPool) readers(ctx context.Context, t core.TopicArgs) (all []core.Reader, err error) {
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	var conn *client.Client
	select {
	case conn = <-p.idle:
	default:
		if conn, err = p.inv.Plan.DialAgain(p.inv.Ctx); err != nil {
			return nil, err
		}
	}
	if all, err = p.list(ctx, conn, t); err != nil && !errors.Is(err, client.ErrNotFound) {
		_ = conn.Close() // the node may still be working on the request
		return all, err
	}
	p.idle <- conn
	return all, nil
}

func (p lagPool) close() {
	for len(p.idle) > 0 {
		_ = (<-p.idle).Close() // it has only read
	}
}

// readAll returns the readers of each topic that could be queried, and the errors of the others.
func (p lagPool) readAll(ctx context.Context, topics []core.TopicArgs) ([][]core.Reader, error) {
	found, errs := make([][]core.Reader, len(topics)), make([]error, len(topics))
	var g errgroup.Group
	g.SetLimit(lagConcurrency)
	for i, t := range topics {
		g.Go(func() error {
			var err error
			if found[i], err = p.readers(ctx, t); err != nil {
				errs[i] = core.Failed(err, "get the lag on topic %s", t.Path())
			}
			return nil
		})
	}
	_ = g.Wait() // the errors are in errs
	return found, errors.Join(errs...)
}

// lagOf is readAll with one row for each reader.
func lagOf(pool lagPool, topics []core.TopicArgs) ([]topicLagView, error) {
	found, err := pool.readAll(pool.inv.Ctx, topics)
	views := []topicLagView{}
	for i, t := range topics {
		for j := range found[i] {
			views = append(views, topicLagView{t.Stream.String(), t.Topic.String(), viewReader(&found[i][j]), nil})
		}
	}
	return views, err
}

// queueLags returns the rows of "consumer lag" for queues. One with an unavailable partition is an error, since its lag is unknown.
func queueLags(ctx context.Context, conn *client.Client, stream, topic core.Ident) (views []topicLagView, err error) {
	queues, err := lookup.QueuesIn(ctx, conn, stream, topic)
	if core.Concealed(err) {
		return nil, nil
	} else if err != nil {
		return nil, core.Failed(err, "get the backlog of the queues")
	}
	for _, q := range queues {
		total, complete := q.Total()
		if !complete {
			err = errors.Join(err, fmt.Errorf("the backlog of queue %s on %s/%s is unknown: a partition is unavailable", q.Name, q.Stream, q.Topic))
			continue
		}
		views = append(views, topicLagView{q.Stream, q.Topic, readerView{
			Kind: render.KindText(wire.ConsumerQueue), Name: q.Name, Messages: total.Backlog, Seconds: float64(total.OldestAgeMillis) / 1000,
			waiting: total.OldestAgeMillis * 1000,
		}, new(apijson.QueueCounts(total))})
	}
	return views, err
}
