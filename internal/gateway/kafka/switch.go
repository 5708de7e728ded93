package kafka

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/wire"
)

// SwitchTag is the tagged field of ApiVersions with which the CLI asks to continue in Iggy's protocol, after it has authenticated like any
// Kafka client. The response has the field too: empty, or with the reason for a refusal. Other brokers ignore it.
const SwitchTag = 0x5748

func asksToSwitch(req kmsg.Request) (asks bool) {
	if versions, ok := req.(*kmsg.ApiVersionsRequest); ok {
		versions.UnknownTags.Each(func(tag uint32, _ []byte) { asks = asks || tag == SwitchTag })
	}
	return asks
}

// startSwitch admits the connection as it would for a Metadata request. No further Kafka request is read.
func (c *conn) startSwitch(req kmsg.Request) finisher {
	err := c.checkAuthenticated(&api{key: kmsg.Metadata})
	if err == nil {
		err = c.client.AdmitUser()
	}
	resp := req.ResponseKind().(*kmsg.ApiVersionsResponse)
	switch {
	case err == nil:
		c.switching = &broker.SwitchOptions{ClientID: string(c.clientID), AnonymousAdmin: c.g.cfg.AnonymousAdmin, Nodes: c.advertised}
		resp.UnknownTags.Set(SwitchTag, nil)
		return completed(resp, nil)
	case c.auth == authenticated, c.listener.AnonymousUser != "": // the cause may be transient, and is logged
		c.auth = failed
		return completed(nil, err)
	case len(c.listener.Mechanisms) == 0:
		resp.UnknownTags.Set(SwitchTag, []byte("the listener requires a client certificate"))
	default:
		resp.UnknownTags.Set(SwitchTag, []byte("the listener requires a login"))
	}
	c.auth = failed
	return completed(resp, err)
}

func (c *conn) advertised() map[uint8]wire.Node {
	nodes := map[uint8]wire.Node{}
	for _, n := range c.nodes() {
		nodes[uint8(n.ID)] = wire.Node{IP: n.Host, TCP: uint16(n.Port)}
	}
	return nodes
}

// serveSwitched lends the socket to Config.ServeSwitched once all responses are written. It runs on the reader, so the connection counts
// for its listener until it ends.
func (c *conn) serveSwitched() error {
	written, signal := context.WithCancel(c.closing)
	defer signal()
	c.progress.started.Add(1)
	c.enqueue(exchange{finish: func() (kmsg.Response, error) {
		signal()
		return nil, nil
	}})
	<-written.Done()
	if c.buffered() > 0 {
		return refuse("the client did not wait for the response to its change of protocol")
	}
	if errors.Join(c.nc.SetDeadline(time.Time{}), c.closing.Err()) != nil {
		return net.ErrClosed
	}
	for _, end := range []time.Time{c.certificateEnd, c.sessionEnd} {
		if !end.IsZero() { // the client cannot re-authenticate on this connection
			defer time.AfterFunc(time.Until(end), c.abort).Stop()
		}
	}
	switched, err := c.client.Switch(*c.switching)
	if err == nil {
		c.g.cfg.ServeSwitched(c.nc, switched)
	}
	return err
}
