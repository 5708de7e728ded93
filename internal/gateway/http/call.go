package http

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/whippetmq/whippet/internal/auth/quota"
	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// call is one request in progress. Its decoding methods keep the first error in err, and return zero values from then on.
type call struct {
	g        *Gateway
	w        http.ResponseWriter
	r        *http.Request
	client   *client
	who      broker.Identity
	values   url.Values
	pins     wire.Pins
	reserved int64  // bytes for the body
	received []byte // the body, once it is read
	err      error

	// strictStatus is set for clients that take status 503 as proof that nothing was written. An unknown outcome then has 504.
	strictStatus bool
	exact        bool // unknown fields of the body are refused; see refuseUnknown

	// The quotas that the request's body and the response's are yet to be charged to, or nil.
	producerQuota, consumerQuota *quota.Client

	options wire.Options        // of a topic, to name the one that is refused
	configs []wire.ConfigChange // Kafka's configs that were among them
}

// serve answers one request.
func (g *Gateway) serve(r route, w http.ResponseWriter, q *http.Request) {
	c := &call{g: g, w: w, r: q, client: q.Context().Value(clientKey{}).(*client)}
	defer func() { g.cfg.Memory[memory.HTTP].Give(c.reserved) }()
	if c.values, c.err = url.ParseQuery(q.URL.RawQuery); c.err != nil {
		c.fail(&unreadable{http.StatusBadRequest, "cannot parse the query: " + c.err.Error()})
		return
	}
	if c.takePins(); c.err != nil {
		c.fail(c.err)
		return
	}
	if !r.public {
		if err := c.admit(r.pattern); err != nil {
			c.fail(err)
			return
		}
	}
	defer func() { c.producerQuota.Charge(quota.ProducerByteRate, len(c.received)) }()
	outdated := !r.public && !c.client.broker.HasSynced()
	if err := r.serve(c); outdated && reportsAbsence(err) {
		c.fail(wire.ErrTransientNotAccepted) // it may exist in the part of the metadata that this node has yet to apply
	} else if err != nil {
		c.fail(err)
	}
}

// admit decides whether a request for a route may be served. Scrapes of the metrics have no pattern. They are exempt from quotas, and
// are served by a node that cannot catch up, whose metrics are needed most.
func (c *call) admit(pattern string) (err error) {
	if pattern == "" {
		c.who, err = c.client.auth.Authenticate(c.r)
		return err
	}
	var buckets *quota.Client
	c.who, buckets, err = c.client.auth.Admit(c.r)
	if err != nil || buckets == nil {
		return err
	}
	return c.awaitByteQuota(pattern, buckets)
}

// access authorizes what is not a command of the broker's table.
func (c *call) access() (*broker.Access, error) { return c.client.broker.AccessOf(c.who) }

func (c *call) refuse(err error) {
	if c.err == nil {
		c.err = err
	}
}

// boolQuery reads a boolean parameter. An empty value, as a form sends it, is valid only if the default is false.
func (c *call) boolQuery(name string, fallback bool) bool {
	text := c.values.Get(name)
	if !c.values.Has(name) || text == "" && !fallback {
		return fallback
	}
	on, err := units.ParseBool(text)
	if err != nil {
		c.badRequest("%s must be true or false, got %q", name, text)
	}
	return on
}

func (c *call) badRequest(format string, a ...any) {
	c.refuse(&unreadable{http.StatusBadRequest, fmt.Sprintf(format, a...)})
}

// id reads an identifier of the path.
func (c *call) id(name string) wire.Identifier {
	id, err := wire.ParseIdentifier(c.r.PathValue(name))
	if err != nil {
		c.refuse(err)
	}
	return id
}

func (c *call) stream() wire.Identifier { return c.id("stream_id") }
func (c *call) topic() wire.Identifier  { return c.id("topic_id") }

// number reads a u32 of the path.
func (c *call) number(name string) uint32 {
	return uint32(c.parse(name, c.r.PathValue(name), 32))
}

func (c *call) parse(name, text string, bits int) uint64 {
	n, err := strconv.ParseUint(text, 10, bits)
	if err != nil {
		c.badRequest("%s must be an unsigned %d-bit integer, got %q", name, bits, text)
	}
	return n
}

// query reads a number of the query; absent is missing when there is no default.
func (c *call) query(name string, bits int, absent ...uint64) uint64 {
	if !c.values.Has(name) && len(absent) > 0 {
		return absent[0]
	}
	return c.parse(name, c.values.Get(name), bits)
}

// consumer reads who polls or stores: over HTTP always one that stands for itself.
func (c *call) consumer(text string) wire.Consumer {
	id, err := wire.ParseIdentifier(text)
	if err != nil {
		c.badRequest("consumer_id must be a number or a name of 1 to 255 bytes")
	}
	return wire.SingleConsumer(id)
}

// defaultConsumer polls and stores offsets when a request names no consumer, as in Iggy.
const defaultConsumer = "1"

// queryConsumer reads the consumer of the query.
func (c *call) queryConsumer() wire.Consumer {
	id := defaultConsumer
	if c.values.Has("consumer_id") {
		id = c.values.Get("consumer_id")
	}
	return c.ofKind(c.consumer(id), c.values.Get("consumer_kind"))
}

// read takes the body, which must be JSON.
func (c *call) read() []byte {
	if c.received != nil {
		return c.received
	}
	kind, _, _ := mime.ParseMediaType(c.r.Header.Get("Content-Type"))
	if kind != "application/json" && !(strings.HasPrefix(kind, "application/") && strings.HasSuffix(kind, "+json")) {
		c.refuse(&unreadable{http.StatusUnsupportedMediaType, "the request must have `Content-Type: application/json`"})
		return nil
	}
	limit := int64(c.g.cfg.MaxRequestSize)
	if c.r.ContentLength > limit {
		if c.r.ProtoMajor == 1 { // over HTTP/2 it would end the other requests' connection, too
			c.w.Header().Set("Connection", "close")
		}
		c.refuse(tooLarge(limit))
		return nil
	}
	size := c.r.ContentLength
	if size < 0 {
		size = limit
	}
	if all := &c.g.cfg.Memory[memory.HTTP]; !all.Take(size) {
		c.refuse(&problem{http.StatusServiceUnavailable, "server_busy", all.Busy().Error()})
		return nil
	}
	c.reserved = size
	// Memory comes with what arrives, not with what is announced.
	body := make([]byte, 0, min(c.reserved+1, 64<<10))
	for r := http.MaxBytesReader(c.w, c.r.Body, limit); ; {
		if len(body) == cap(body) {
			body = slices.Grow(body, len(body))
		}
		n, err := r.Read(body[len(body):cap(body)])
		body = body[:len(body)+n]
		switch {
		case errors.Is(err, io.EOF):
			if !utf8.Valid(body) {
				c.badRequest("the body is not UTF-8")
			}
			c.received = body
			return body
		case errors.As(err, new(*http.MaxBytesError)):
			c.refuse(tooLarge(limit))
			return nil
		case err != nil:
			c.badRequest("cannot read the request body: %v", err)
			return nil
		}
	}
}

func tooLarge(limit int64) error {
	return &unreadable{http.StatusRequestEntityTooLarge, fmt.Sprintf("the body exceeds %d bytes", limit)}
}

// body decodes the body, in which the named fields must be there.
func (c *call) body(into any, required ...string) {
	b := c.read()
	if c.err != nil {
		return
	}
	c.decode(b, into)
	var fields map[string]json.RawMessage
	if c.err != nil || len(required) == 0 || json.Unmarshal(b, &fields) != nil {
		return
	}
	for _, name := range required {
		if v, ok := fields[name]; !ok || string(v) == "null" {
			c.refuse(&unreadable{http.StatusUnprocessableEntity, "missing field `" + name + "`"})
		}
	}
}

// get has the broker answer a non-replicated request; no reply is an error.
func (c *call) get(q wire.Request) (reply wire.Reply, err error) {
	if command.EffectOf(q) != command.Read {
		defer c.watchClient()()
	}
	err = c.onBroker(func(b *broker.Conn) (err error) {
		reply, err = b.Get(q)
		return err
	})
	if err == nil && reply == nil {
		err = errAbsent
	}
	return reply, err
}

// ask is get for a reply of a known type. It makes no request if the decoding of the call has failed.
func ask[R wire.Reply](c *call, q wire.Request) (none R, _ error) {
	if c.err != nil {
		return none, c.err
	}
	reply, err := c.get(q)
	if err != nil {
		return none, err
	}
	return reply.(R), nil
}

// consistent reports whether this node may answer a read as the query wants it. If not, the client is sent to the one that may.
func (c *call) consistent() (bool, error) {
	switch v := c.values.Get("consistency"); {
	case v == "linearizable":
	case v == "serializable", !c.values.Has("consistency"):
		return true, nil
	default:
		return false, &unreadable{http.StatusBadRequest, fmt.Sprintf("consistency must be serializable or linearizable, got %q", v)}
	}
	if c.g.cfg.Broker.Leads(c.r.Context()) {
		return true, nil
	}
	reply, err := c.get(&wire.GetClusterMetadata{})
	if err != nil {
		return false, err
	}
	leader := reply.(*wire.Roster).Leader()
	if leader == nil || leader.HTTP == 0 || leader.Name == c.g.cfg.NodeName {
		return false, errNotPrimary
	}
	to := *c.r.URL
	to.Scheme, to.Host = c.g.scheme(), net.JoinHostPort(leader.IP, strconv.Itoa(int(leader.HTTP)))
	c.view()
	c.w.Header().Set("Location", to.String())
	c.w.WriteHeader(http.StatusTemporaryRedirect)
	return false, nil
}

// view tells the term of the metadata.
func (c *call) view() {
	c.w.Header().Set("Iggy-View", strconv.FormatUint(c.g.cfg.Broker.View(), 10))
}

// empty answers without a body.
func (c *call) empty(status int) error {
	c.view()
	c.w.WriteHeader(status)
	return nil
}

func (c *call) json(v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	c.view()
	c.consumerQuota.Charge(quota.ConsumerByteRate, len(b))
	write(c.w, http.StatusOK, "application/json", compress(c.w.Header(), c.r, b))
	return nil
}

// raw answers with JSON that is encoded already. It does not compress, because polls use it.
func (c *call) raw(status int, b []byte) error {
	c.view()
	c.consumerQuota.Charge(quota.ConsumerByteRate, len(b))
	write(c.w, status, "application/json", b)
	return nil
}

func write(w http.ResponseWriter, status int, kind string, b []byte) {
	w.Header().Set("Content-Type", kind)
	w.Header().Set("Content-Length", strconv.Itoa(len(b)))
	w.WriteHeader(status)
	_, _ = w.Write(b) // an error means that the client has gone
}
