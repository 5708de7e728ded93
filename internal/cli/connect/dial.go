package connect

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/client"
)

// Dial logs in. Only a Kafka listener may need no credentials.
func (p *Plan) Dial(ctx context.Context) (*client.Client, error) {
	if p.Provider != nil {
		return p.dialWithProvider(ctx)
	}
	o, expected := p.Options, p.expectedPort()
	if o.Token == "" && o.Username == "" && expected != portKafka {
		if o.Transport != client.TCP || o.Addresses[0] == client.DefaultAddress {
			return nil, p.explainMissingLogin()
		}
		switch found := identifyPorts(ctx, &o, portKafka); found.kind {
		case portKafka:
			expected = portKafka
		case portHTTP, portForeign:
			return nil, &wrongPortError{found}
		default:
			return nil, p.explainMissingLogin()
		}
	}
	return p.dialEither(ctx, expected, func(ctx context.Context, o client.Options) (*client.Client, error) {
		if o.Token == "" && o.Username == "" {
			return nil, p.explainMissingLogin()
		}
		return Open(ctx, o)
	})
}

// explainMissingLogin begins with the likely mistake. Its error still has the text of [ErrMissingCredentials], which scripts look for.
func (p *Plan) explainMissingLogin() error {
	address := p.Options.Addresses[0]
	switch {
	case p.in.AsIggy:
	case p.expectedPort() == portKafka:
		text := fmt.Sprintf("%s is Whippet's TCP listener, not a Kafka listener (%v)", address, ErrMissingCredentials)
		advice := "Name the Kafka listener, usually on port 9092, or log in here with --connect whippet://user:password@" + address + "."
		return &missingLoginError{advisedError{text, advice}}
	case address == client.DefaultAddress && !p.in.Given.SelectServer() && !p.in.Inherited.SelectServer():
		return fmt.Errorf(`no server is named, and "whippet up" is not running (%w for %s)`, ErrMissingCredentials, address)
	}
	return ErrMissingCredentials
}

// DialAnonymous connects without a session, which needs no quorum. Only a Kafka listener gets the credentials.
func (p *Plan) DialAnonymous(ctx context.Context) (*client.Client, error) {
	return p.dialEither(ctx, p.expectedPort(), func(ctx context.Context, o client.Options) (*client.Client, error) {
		o.Username, o.Password, o.Token = "", "", ""
		if o.Transport == client.HTTP {
			o.Dialer = p.Options.Dialer // not one that presents a provider's token
		}
		c, err := Open(ctx, o)
		if err == nil {
			if _, err = c.Ping(ctx); err != nil { // without a login, connecting succeeds on any port
				_ = c.Close()
			}
		}
		return c, err
	})
}

type opener func(context.Context, client.Options) (*client.Client, error)

// dialEither accepts a Kafka listener in place of a TCP listener, and the reverse.
func (p *Plan) dialEither(ctx context.Context, expected portKind, open opener) (*client.Client, error) {
	o := p.Options
	if expected == portKafka && identifyPorts(ctx, &o, expected).kind == portTCP { // which would wait for the rest of a frame
		expected = portTCP
	}
	c, err := p.dialPort(ctx, expected, open)
	other, wrong := errors.AsType[*wrongPortError](err)
	if wrong && o.Transport == client.TCP && other.kind >= portKafka && other.tls == (o.TLS != nil) {
		return p.dialPort(ctx, other.kind, open)
	}
	return c, err
}

func (p *Plan) dialPort(ctx context.Context, kind portKind, open opener) (c *client.Client, err error) {
	o := p.forOtherPort()
	if kind == portKafka {
		o = p.ForKafkaListener()
	}
	p.Dialed = o
	notice := &patience{ctx: ctx, w: p.Notices, all: len(o.Addresses), quiet: p.Notices == nil || o.Reconnect.Retries < 0}
	err = watchPorts(ctx, &p.Dialed, kind, func(ctx context.Context, closed closedHook) (err error) {
		o.Hooks = append(slices.Clip(o.Hooks), closed, notice)
		if !p.in.Given[p.in.waysOf(o.Transport).retries.flag] {
			limit := max(o.RequestTimeout, p.AwaitServer)
			// The retry limit does not cover a reachable server that completes no login, such as a node that has lost its quorum.
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeoutCause(ctx, limit, fmt.Errorf("%w after %v", ErrLoginTimeout, limit))
			defer cancel()
		}
		if !p.in.setsRetries(o.Transport) {
			var cancel context.CancelCauseFunc
			ctx, cancel = context.WithCancelCause(ctx)
			defer cancel(nil)
			limitOnlyFirstConnection(&o, p.AwaitServer, cancel)
		}
		c, err = open(ctx, o)
		return err
	})
	if err != nil {
		return nil, err
	}
	return c, nil
}

// Open connects with options that already suit their port.
func Open(ctx context.Context, o client.Options) (*client.Client, error) {
	c, err := client.New(o)
	if err != nil {
		return nil, err
	}
	if err := c.Connect(ctx); err != nil {
		_ = c.Close() // it never connected
		return nil, err
	}
	return c, nil
}

// DialAgain opens another connection like that of Dial.
func (p *Plan) DialAgain(ctx context.Context) (*client.Client, error) {
	ctx, cancel := context.WithTimeout(ctx, p.Dialed.RequestTimeout)
	defer cancel()
	return Open(ctx, p.Dialed)
}

// AdaptToPort returns the options for a client that does not connect through Dial.
func (p *Plan) AdaptToPort(ctx context.Context) client.Options {
	if p.expectedPort() == portKafka && identifyPorts(ctx, &p.Options, portKafka).kind != portTCP {
		return p.ForKafkaListener()
	}
	return p.forOtherPort()
}
