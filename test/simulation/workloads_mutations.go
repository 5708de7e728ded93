package simulation

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/test/simulation/model"
)

const (
	mutatedStream, mutatedTopic = "mutated", "short"
	// mutationRate allows a burst of one partition, so two leave a debt of at least mutationDebt.
	mutationRate = 0.1
	mutationDebt = 10 * time.Second
)

// exceedMutationQuota has a Kafka client add partitions to a short-lived topic faster than its quota allows.
func (a *actor) exceedMutationQuota(u *throttledUser) {
	owner := a.connect()
	defer a.closeClient(owner)
	for pause := time.Second; a.pause(pause); pause = mutationDebt {
		err := a.try("create a topic", func(ctx context.Context) error {
			_, err := owner.EnsureTopic(ctx, mutatedStream, mutatedTopic, client.TopicConfig{})
			return err
		})
		if nodes := a.reachable(); err == nil && len(nodes) > 0 {
			a.debug(a.name, "add partitions: %v", a.growInDebt(pick(a.rng, nodes...), u))
		}
		_ = a.try("delete it", func(ctx context.Context) error { return owner.DeleteStream(ctx, mutatedStream) })
	}
}

// growInDebt incurs a debt, and then sends two more requests. The newer version must be refused, and the older one must time out.
func (a *actor) growInDebt(n *node, u *throttledUser) error {
	ctx, cancel := context.WithTimeout(a.ctx, 3*mutationDebt)
	defer cancel()
	conn, err := a.dial(ctx, address(n.host, kafkaPort))
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	grow := func(version int16, count int32) kmsg.Request {
		topics := []kmsg.CreatePartitionsRequestTopic{{Topic: mutatedStream + "." + mutatedTopic, Count: count}}
		return &kmsg.CreatePartitionsRequest{Version: version, TimeoutMillis: 1000, Topics: topics}
	}
	began := a.now()
	for _, req := range []kmsg.Request{
		&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"},
		&kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00" + u.name + "\x00" + u.name)},
		grow(1, 3),
	} {
		if err := errors.Join(writeKafka(conn, req), readKafka(conn, req)); err != nil {
			return err
		}
	}
	newer, older := grow(3, 4), grow(1, 5)
	if err := writeKafka(conn, newer, older); err != nil {
		return err
	}
	switch err := readKafka(conn, newer); {
	case a.now()-began > mutationDebt/2: // the requests may have arrived after the debt was paid
		return err
	case err == nil:
		a.fail(model.Quotas, "%s has added a partition while controller_mutation_rate was in debt", n.name)
	case errors.Is(err, kerr.ThrottlingQuotaExceeded):
		a.saw("mutation refused")
	}
	if err = readKafka(conn, older); err == nil {
		a.fail(model.Quotas, "%s has added a partition in debt, or after the request's timeout", n.name)
	} else if errors.Is(err, kerr.RequestTimedOut) {
		a.saw("mutation timed out")
	}
	return err
}

// writeKafka sends requests in one packet, so that they arrive together.
func writeKafka(conn net.Conn, requests ...kmsg.Request) error {
	var packet []byte
	for _, req := range requests {
		packet = append(packet, kmsg.NewRequestFormatter().AppendRequest(nil, req, 1)...)
	}
	_, err := conn.Write(packet)
	return err
}

// readKafka reads the response to a request. Of CreatePartitions it also returns the first topic's error.
func readKafka(conn net.Conn, req kmsg.Request) error {
	var header struct{ Size, Correlation int32 }
	if err := binary.Read(conn, binary.BigEndian, &header); err != nil {
		return err
	}
	body, resp := make([]byte, header.Size-4), req.ResponseKind()
	if _, err := io.ReadFull(conn, body); err != nil {
		return err
	}
	if resp.IsFlexible() {
		body = body[1:] // the header has no tags
	}
	err := resp.ReadFrom(body)
	if grown, ok := resp.(*kmsg.CreatePartitionsResponse); ok && err == nil {
		return kerr.ErrorForCode(grown.Topics[0].ErrorCode)
	}
	return err
}
