package kubernetes

import (
	"context"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/whippetmq/whippet/client"
)

// produceEvery is the pause between two records of a client.
const produceEvery = 50 * time.Millisecond

// runLoad calls produce for each record, and consume once, until the result is called. produce reports the record's outcome to done.
func runLoad(l *ledger, produce func(ctx context.Context, value []byte, done func(error)), consume func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { consume(ctx) })
	running.Go(func() {
		tick := time.NewTicker(produceEvery)
		defer tick.Stop()
		for n := 0; ctx.Err() == nil; n++ {
			value := strconv.Itoa(n)
			l.note("sent", time.Now(), value)
			produce(ctx, []byte(value), func(err error) {
				if err == nil {
					l.note("acked", time.Now(), value)
				} else if ctx.Err() == nil {
					l.note("failed", time.Now(), value+": "+err.Error())
				}
			})
			<-tick.C
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

func franzGo(to target, l *ledger) (func(), error) {
	c, err := kgo.NewClient(kgo.SeedBrokers(to.host+":9092"), kgo.SASL(plain.Auth{User: "iggy", Pass: to.password}.AsMechanism()),
		kgo.ConsumerGroup(to.topic), kgo.ConsumeTopics(to.topic), kgo.Rack(to.rack),
		kgo.SoftwareNameAndVersion("kgo", "v1.22.4")) // a test binary does not know its version, on which redirects depend
	if err != nil {
		return nil, err
	}
	produce := func(ctx context.Context, value []byte, done func(error)) {
		c.Produce(ctx, &kgo.Record{Topic: to.topic, Key: value, Value: value}, func(_ *kgo.Record, err error) { done(err) })
	}
	stop := runLoad(l, produce, func(ctx context.Context) {
		for ctx.Err() == nil {
			c.PollFetches(ctx).EachRecord(func(r *kgo.Record) { l.note("read", time.Now(), string(r.Value)) })
		}
	})
	return func() {
		stop()
		c.Close()
	}, nil
}

func goClient(to target, l *ledger) (func(), error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	c, err := client.Connect(ctx, "whippet://iggy:"+to.password+"@"+to.host+":8090")
	if err != nil {
		return nil, err
	}
	producer := c.Producer("kafka", to.topic)
	produce := func(ctx context.Context, value []byte, done func(error)) {
		err := producer.Enqueue(ctx, client.Message{Key: value, Payload: value}, func(_ client.Confirmation, err error) { done(err) })
		if err != nil {
			done(err)
		}
	}
	stop := runLoad(l, produce, func(ctx context.Context) {
		for m, err := range c.Consumer("kafka", to.topic, to.topic, client.InGroup()).Messages(ctx) {
			if err == nil { // a transient error is retried, and a fatal one leaves records unread
				l.note("read", time.Now(), string(m.Payload))
			}
		}
	})
	return func() {
		stop()
		_ = c.Close() // the cluster is about to be deleted
	}, nil
}
