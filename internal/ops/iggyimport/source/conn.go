package source

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/gateway/v012"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/protocol/paging"
	"github.com/whippetmq/whippet/wire"
)

const (
	loginTimeout   = 15 * time.Second
	logoutTimeout  = time.Second
	requestTimeout = time.Minute
	// offRequestContext is where a request header of protocol 0.12 has its [command.Context].
	offRequestContext = 200
)

var (
	le = binary.LittleEndian

	errReplyTooLarge = errors.New("the reply is too large")
	errNotIggy       = errors.New("no reply in Iggy's protocol: check the port, and whether it needs TLS")
)

// conn is a connection with a session of its own. It carries one request at a time.
type conn struct {
	socket  net.Conn
	version wire.Version
	header  wire.RequestHeader // of the next request
	login   wire.LoginReply
	body    []byte // of the last reply
	broken  bool   // a reply was not read completely
}

type request struct {
	code     wire.Code
	body     []byte
	context  command.Context
	after    paging.Cursor // of a list, if the connection's protocol has pages
	maxReply uint32
}

func requestOf(q wire.Request) request {
	return request{code: q.Code(), body: q.Append(nil), maxReply: wire.MaxFrame}
}

func dial(ctx context.Context, cfg *Config, address string, version wire.Version) (*conn, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, loginTimeout, fmt.Errorf("no reply within %v", loginTimeout))
	defer cancel()
	socket, err := cfg.Dialer.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	c := &conn{socket: socket, version: version, header: wire.RequestHeader{Client: wire.NewID()}}
	reply, err := c.call(ctx, loginRequest(cfg.Login, version))
	if err == nil {
		err = c.login.Decode(reply)
	}
	if err != nil {
		_ = socket.Close()
		return nil, err
	}
	c.header.Session = c.login.Session
	return c, nil
}

func loginRequest(login client.Credentials, version wire.Version) request {
	block := wire.ClientVersion{Protocol: version, SDKName: "whippet-import", SDKVersion: client.Version}
	q := requestOf(&wire.LoginRegister{Version: block, Username: login.Username, Password: login.Password})
	if login.Token != "" {
		q = requestOf(&wire.LoginRegisterWithPat{Version: block, Token: login.Token})
	}
	if version >= v012.Version0 {
		var bindSecret [32]byte
		_, _ = rand.Read(bindSecret[:]) // never fails
		q.body = slices.Insert(q.body, len(block.Append(nil)), bindSecret[:]...)
	}
	return q
}

// call returns the payload of the reply, which is valid until the next call.
func (c *conn) call(ctx context.Context, q request) ([]byte, error) {
	_ = c.socket.SetDeadline(time.Now().Add(requestTimeout)) // if the socket is closed, the write fails too
	defer context.AfterFunc(ctx, func() { _ = c.socket.Close() })()
	if v012.Paged(c.version, q.code) {
		q.body = v012.AppendPageBlock(slices.Clip(q.body), paging.Query{Limit: paging.MaxLimit, After: q.after})
	}
	c.header.SetCommand(q.code, q.body)
	frame := wire.AppendRequest(nil, c.header, q.body)
	le.PutUint64(frame[offRequestContext:], q.context.Incarnation)
	le.PutUint64(frame[offRequestContext+16:], q.context.MetadataPosition)
	if c.header.Request == 0 || c.version >= v012.Version0 { // in protocol 0.11, reads do not use up a number
		c.header.Request++
	}
	reply, err := c.exchange(frame, q.maxReply)
	if c.broken = err != nil; ctx.Err() != nil {
		return nil, context.Cause(ctx)
	} else if err != nil {
		return nil, err
	}
	return reply.Payload(c.body)
}

func (c *conn) exchange(frame []byte, maxReply uint32) (reply wire.ReplyHeader, err error) {
	if _, err := c.socket.Write(frame); err != nil {
		return reply, err
	}
	header := frame[:wire.HeaderSize]
	if _, err := io.ReadFull(c.socket, header); err != nil && c.header.Session == 0 {
		return reply, fmt.Errorf("%w (%w)", errNotIggy, err)
	} else if err != nil {
		return reply, fmt.Errorf("connection lost: %w", err)
	}
	var eviction wire.EvictionHeader
	switch {
	case wire.KindOf(header) == wire.FrameEviction && eviction.DecodeLoose(header) == nil:
		return reply, eviction.Err(c.version)
	case reply.Decode(header) != nil:
		return reply, errNotIggy
	case reply.Size > maxReply:
		return reply, errReplyTooLarge
	}
	size := int(reply.Size - wire.HeaderSize)
	c.body = slices.Grow(c.body[:0], size)[:size]
	_, err = io.ReadFull(c.socket, c.body)
	return reply, err
}

// close logs out in protocol 0.12, whose sessions outlive their connections. If that fails, the session expires.
func (c *conn) close() {
	if !c.broken && c.version >= v012.Version0 {
		ctx, cancel := context.WithTimeout(context.Background(), logoutTimeout)
		defer cancel()
		_, _ = c.call(ctx, requestOf(&wire.LogoutUser{}))
	}
	_ = c.socket.Close()
}
