// Package rest translates a client's frames into requests to the HTTP API, for networks that block the other transports. To the client it
// is an ordinary connection to a server without extensions. Commands without an HTTP route fail with ErrFeatureUnavailable.
package rest

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"

	"github.com/whippetmq/whippet/internal/base/dial"
	"github.com/whippetmq/whippet/internal/base/httpclient"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// Dial connects to the HTTP interface at host:port, over TLS when secure is set.
func Dial(ctx context.Context, address string, secure *tls.Config) (net.Conn, error) {
	return DialBearer(ctx, address, secure, nil)
}

// DialBearer is Dial for a connection whose requests carry the token of a source, unless that is nil. It ignores a login's credentials.
// If the server rejects the token, the error is a [*RejectedError].
func DialBearer(ctx context.Context, address string, secure *tls.Config, bearer TokenSource) (net.Conn, error) {
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	transport := &http.Transport{
		Proxy: http.ProxyFromEnvironment, DialContext: dial.Context, TLSClientConfig: secure, Protocols: protocols, DisableCompression: true,
	}
	return open(ctx, address, transport, bearer)
}

// DialWith is Dial over a given transport, which the connection then owns.
func DialWith(ctx context.Context, address string, transport *http.Transport) (net.Conn, error) {
	return open(ctx, address, transport, nil)
}

func open(ctx context.Context, address string, transport *http.Transport, bearer TokenSource) (net.Conn, error) {
	s := newSpeaker(url.URL{Scheme: "http", Host: address}, transport)
	if transport.TLSClientConfig != nil {
		s.base.Scheme = "https"
	}
	_, err := s.do(ctx, ping)
	if err == nil && bearer != nil {
		err = s.useBearer(ctx, bearer)
	}
	if err != nil {
		transport.CloseIdleConnections()
		return nil, err
	}
	near, far := net.Pipe()
	c := &conn{Conn: near, done: make(chan struct{})}
	ctx, c.stop = context.WithCancel(context.WithoutCancel(ctx))
	go func() {
		defer close(c.done)
		s.serve(ctx, far)
		_ = far.Close()
		transport.CloseIdleConnections()
	}()
	return c, nil
}

// conn is the client's end of a pipe; a speaker has the other one.
type conn struct {
	net.Conn
	stop context.CancelFunc
	done chan struct{}
}

// Close implements net.Conn.
func (c *conn) Close() error {
	c.stop()
	err := c.Conn.Close()
	<-c.done
	return err
}

// speaker asks over HTTP what frames ask.
type speaker struct {
	base  url.URL
	http  *http.Client
	token string // of the logged-in user

	bearer     TokenSource // if not nil, it supplies token for each request
	bearerUser uint32
}

func newSpeaker(base url.URL, transport http.RoundTripper) *speaker {
	return &speaker{base: base, http: httpclient.New(onceTransport{transport}, httpclient.SamePath)}
}

// serve answers frames in order. If the outcome of a change is unknown, it closes the connection, which signals that to the client.
func (s *speaker) serve(ctx context.Context, frames io.ReadWriter) {
	head := make([]byte, wire.HeaderSize)
	var body []byte
	for {
		if _, err := io.ReadFull(frames, head); err != nil {
			return
		}
		var h wire.RequestHeader
		if h.Decode(head) != nil {
			return
		}
		if n := int(h.Size) - wire.HeaderSize; cap(body) < n {
			body = make([]byte, n)
		} else {
			body = body[:n]
		}
		if _, err := io.ReadFull(frames, body); err != nil {
			return
		}
		end := max(0, len(body)-int(wire.PinsSize(head)))
		reply, err := s.answer(ctx, &h, body[:end], wire.Pins(body[end:]))
		var frame []byte
		switch code := wire.ErrorCode(0); {
		case err == nil:
			frame = wire.AppendSuccess(nil, h.Reply(), reply)
		case errors.As(err, &code) && (code != wire.ErrTransientNotCommitted || !h.Operation.Replicated()):
			frame = wire.AppendStatus(nil, h.Reply(), code)
		default:
			return
		}
		if _, err := frames.Write(frame); err != nil {
			return
		}
	}
}

// answer has the server do what a request asks for. A nil reply is an empty one.
func (s *speaker) answer(ctx context.Context, h *wire.RequestHeader, body []byte, pins wire.Pins) (wire.Reply, error) {
	switch {
	case h.Operation == wire.OpRegister && s.bearer != nil:
		return loginReply(s.bearerUser), nil
	case h.Operation == wire.OpRegister:
		return s.signIn(ctx, body)
	case s.bearer != nil:
		token, err := s.bearer(ctx)
		if err != nil {
			return nil, wire.ErrTransientNotAccepted // the owner of the source reports the cause
		}
		s.token = token
	}
	code, _ := h.Command()
	q, ok := wire.NewRequest(code)
	if !ok {
		return nil, wire.ErrInvalidCommand
	}
	if err := q.Decode(body); err != nil {
		return nil, wire.ErrInvalidFormat
	}
	e, err := translate(q)
	if err != nil {
		return nil, err
	}
	e.effect = command.EffectOf(q)
	var answer []byte
	e.pins = pins
	if err = s.resolveNames(ctx, &e, h.Operation.Stamped()); err == nil {
		answer, err = s.do(ctx, e)
	}
	if refused, ok := errors.AsType[*wire.Refusal](err); ok {
		return e.refused(*refused), nil
	}
	switch {
	case errors.Is(err, errAbsent) && e.optional:
		return nil, nil
	case errors.Is(err, errAbsent):
		return nil, wire.ErrResourceNotFound
	case err != nil || e.read == nil:
		return nil, err
	}
	reply, err := e.read(answer)
	if err != nil && e.effect != command.Read {
		return nil, wire.ErrTransientNotCommitted
	}
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w: %w", e.method, e.path, wire.ErrInvalidFormat, err)
	}
	return reply, nil
}

// signIn gets a token for further requests.
func (s *speaker) signIn(ctx context.Context, body []byte) (wire.Reply, error) {
	var user wire.LoginRegister
	e := exchange{method: http.MethodPost, path: "/users/login", effect: command.Read}
	if user.Decode(body) == nil {
		e.body = map[string]string{"username": user.Username, "password": user.Password}
	} else { // the two share one operation
		var pat wire.LoginRegisterWithPat
		if pat.Decode(body) != nil {
			return nil, wire.ErrInvalidFormat
		}
		e.path, e.body = "/personal-access-tokens/login", map[string]string{"token": pat.Token}
	}
	answer, err := s.do(ctx, e)
	if err != nil {
		return nil, err
	}
	var who struct {
		UserID uint32                  `json:"user_id"`
		Access *struct{ Token string } `json:"access_token"`
	}
	if json.Unmarshal(answer, &who) != nil || who.Access == nil {
		return nil, wire.ErrInvalidFormat
	}
	s.token = who.Access.Token
	return loginReply(who.UserID), nil
}

func loginReply(user uint32) *wire.LoginReply {
	return &wire.LoginReply{UserID: user, Session: 1, ProtocolVersion: wire.CurrentVersion, ServerVersion: "HTTP"}
}

// exchange is a request over HTTP and what its answer means.
type exchange struct {
	method, path  string
	query         url.Values
	body          any                              // JSON; []byte is sent as it is
	read          func([]byte) (wire.Reply, error) // nil = the answer says nothing
	optional      bool                             // 404 is an answer
	transactional bool                             // 409 is an answer
	effect        command.Effect
	pins          wire.Pins
	// refused is set for a command whose reply carries a refusal with its reason.
	refused func(wire.Refusal) wire.Reply
	// namesPartitions means that such a refusal may also be transient, with the partitions that did not answer as its reason.
	namesPartitions bool
	// checksBearer turns status 401 into a [*RejectedError].
	checksBearer bool
}

// errAbsent says that what was asked for does not exist.
var errAbsent = errors.New("not found")

// errNoRoute is a 404 without a node's error: the node lacks the route, or a proxy lacks a backend.
var errNoRoute = errors.New("404 Not Found")

var ping = exchange{method: http.MethodGet, path: "/ping", effect: command.Read}

// do sends a request. Its errors are protocol codes or errAbsent; any other means that the outcome is unknown.
func (s *speaker) do(ctx context.Context, e exchange) ([]byte, error) {
	answer, err := s.send(ctx, e)
	if !errors.Is(err, errNoRoute) {
		return answer, err
	}
	if _, err := s.send(ctx, ping); err != nil {
		return nil, fmt.Errorf("%w: no node answers at %s: %v", wire.ErrTransientNotAccepted, s.base.Host, err)
	}
	if answer, err = s.send(ctx, e); errors.Is(err, errNoRoute) { // the backend may have returned before the ping
		return nil, errAbsent
	}
	return answer, err
}

// send is one attempt of do, and may also return errNoRoute.
func (s *speaker) send(ctx context.Context, e exchange) ([]byte, error) {
	body, raw := e.body.([]byte)
	if !raw && e.body != nil {
		var err error
		if body, err = json.Marshal(e.body); err != nil {
			return nil, wire.ErrInvalidFormat
		}
	}
	if !e.effect.Repeatable() {
		ctx = sendOnce(ctx)
	}
	to := s.base
	to.Path, _ = url.PathUnescape(e.path)
	to.RawPath, to.RawQuery = e.path, e.query.Encode()
	if e.pins != "" {
		to.RawQuery = strings.TrimPrefix(to.RawQuery+"&pin="+e.pins.Text(), "&")
	}
	q, err := http.NewRequestWithContext(ctx, e.method, to.String(), bytes.NewReader(body))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", wire.ErrInvalidHttpRequest, err)
	}
	if body != nil {
		q.Header.Set("Content-Type", "application/json")
	}
	if s.token != "" {
		q.Header.Set("Authorization", "Bearer "+s.token)
	}
	r, err := s.http.Do(q)
	if op := (*net.OpError)(nil); errors.As(err, &op) && op.Op == "dial" {
		return nil, fmt.Errorf("%w: %w", wire.ErrTransientNotAccepted, err)
	}
	if err != nil {
		return nil, err
	}
	defer func() { _ = r.Body.Close() }()
	answer, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	if r.StatusCode < http.StatusMultipleChoices || e.transactional && r.StatusCode == http.StatusConflict {
		return answer, nil
	}
	if e.effect != command.Read && r.StatusCode >= http.StatusInternalServerError && !fromNode(answer) {
		return nil, wire.ErrTransientNotCommitted // a proxy may have lost the reply
	}
	if r.StatusCode == http.StatusUnauthorized && e.checksBearer {
		return nil, rejection(answer)
	}
	if r.StatusCode == http.StatusNotFound && !fromNode(answer) {
		return nil, errNoRoute
	}
	if refused := refusalWithReason(r.StatusCode, answer); refused != nil && e.refused != nil {
		return nil, refused
	}
	outage := explainedOutage(answer)
	if outage != nil && e.namesPartitions {
		return nil, outage
	}
	return nil, refusal(r.StatusCode, answer)
}

// codeOf returns the protocol's error code in an answer, or 0.
func codeOf(answer []byte) wire.ErrorCode {
	var b struct {
		ID   wire.ErrorCode
		Code string
	}
	if json.Unmarshal(answer, &b) == nil && b.ID.Known() && b.ID.Snake() == b.Code {
		return b.ID
	}
	if b.ID == wire.ErrStalePin {
		return b.ID
	}
	if b.Code == "mirror_topic" || b.Code == "import_pending" { // the other transports report a read-only topic with this code
		return wire.ErrFeatureUnavailable
	}
	return 0
}

// refusal is what an answer other than success says.
func refusal(status int, answer []byte) error {
	if code := codeOf(answer); code != 0 {
		return code
	}
	switch status { // an id that repeats the status, or no JSON at all
	case http.StatusUnauthorized:
		return wire.ErrUnauthenticated
	case http.StatusForbidden:
		return wire.ErrUnauthorized
	case http.StatusNotFound:
		return errAbsent
	case http.StatusRequestEntityTooLarge:
		return wire.ErrTooBigMessagePayload
	case http.StatusTooManyRequests, http.StatusServiceUnavailable:
		return wire.ErrTransientNotAccepted
	case http.StatusBadGateway, http.StatusGatewayTimeout:
		return wire.ErrTransientNotCommitted
	}
	return wire.ErrHttpResponseError
}
