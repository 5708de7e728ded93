package simulation

import (
	"context"
	"errors"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/test/simulation/model"
)

const (
	loggingProducer = "logging producer"
	resumed         = "resumed after an unknown outcome"
	// replayWindow is how long the Go client promises to retry a write of unknown outcome.
	replayWindow = 8 * time.Minute
)

// produceAndLog is a service that never calls Resolve. Its delivery timeout is shorter than most outages. A partition that failed to resume
// after any of them would stay blocked, so the check of each partition after the recovery covers them all.
func produceAndLog(a *actor) {
	c := a.connect()
	defer a.closeClient(c)
	defer a.helpers.Wait()
	for _, p := range a.partitions() {
		if p.Topic == a.topic.name {
			a.fork(p.String(), func(a *actor) { a.sendAndLog(c, p) })
		}
	}
}

func (a *actor) sendAndLog(c *client.Client, p model.Partition) {
	a.mu.Lock()
	a.served[service{loggingProducer, p, acknowledgement}] = 0 // makes it one of the expectedServices
	a.mu.Unlock()
	producer := c.Producer(stream, p.Topic, client.WithPartitioner(byMessageID{}), client.WithDeliveryTimeout(a.stretch(time.Second)))
	for acknowledged, inDoubt := a.now(), false; a.pause(600 * time.Millisecond); {
		s := a.newSend(p, false)
		err := a.try("send", func(ctx context.Context) error {
			conf, err := producer.Send(ctx, a.message(s))
			a.finish(s, conf, err)
			return err
		})
		switch {
		case err == nil:
			if inDoubt {
				a.saw(resumed)
			}
			acknowledged, inDoubt = a.now(), false
		case !errors.Is(err, client.ErrBlocked):
			inDoubt = inDoubt || errors.Is(err, client.ErrOutcomeUnknown)
		case a.now()-acknowledged < replayWindow && a.history.KeepsOffsets(p.Topic):
			a.fail(model.ClientsRecover, "%s is blocked %v after its last acknowledgement: %v", a.name, a.now()-acknowledged, err)
		default:
			producer.Abandon() // the documented remedy, after the window or in a topic that may have been recreated
			inDoubt = false
		}
	}
}
