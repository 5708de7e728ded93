package wire

// GetMe requests the details of the caller's connection (20). Reply: ClientDetails.
type GetMe struct{}

// Code is CodeGetMe.
func (*GetMe) Code() Code { return CodeGetMe }

// Append encodes the body.
func (*GetMe) Append(dst []byte) []byte { return dst }

// Decode reads the body.
func (*GetMe) Decode([]byte) error { return nil }

// GetClients requests all connections (22). Reply: Clients.
type GetClients struct{}

// Code is CodeGetClients.
func (*GetClients) Code() Code { return CodeGetClients }

// Append encodes the body.
func (*GetClients) Append(dst []byte) []byte { return dst }

// Decode reads the body.
func (*GetClients) Decode([]byte) error { return nil }

// GetClient requests a connection (21). Reply: ClientDetails, or an empty payload.
type GetClient struct {
	ClientID uint32
}

// Code is CodeGetClient.
func (*GetClient) Code() Code { return CodeGetClient }

// Append encodes the body.
func (q *GetClient) Append(dst []byte) []byte { return q.layout(encoder(dst)).out }

// Decode reads the body.
func (q *GetClient) Decode(src []byte) error { return q.layout(decoder(q, src)).err() }

func (q *GetClient) layout(c *coder) *coder { return c.u32(&q.ClientID) }

// Transport is how a client is connected; a TLS connection is reported as the underlying transport.
type Transport uint8

// Transports.
const (
	TransportTCP       Transport = 1
	TransportQUIC      Transport = 2
	TransportHTTP      Transport = 3
	TransportWebSocket Transport = 4
	// TransportKafka is an extension: a client of the Kafka protocol.
	TransportKafka Transport = 128
)

// String returns the name of the transport.
func (t Transport) String() string {
	switch t {
	case TransportTCP:
		return "TCP"
	case TransportQUIC:
		return "QUIC"
	case TransportHTTP:
		return "HTTP"
	case TransportWebSocket:
		return "WebSocket"
	case TransportKafka:
		return "Kafka"
	}
	return "transport(" + utoa(uint64(t)) + ")"
}

// NoUser is the user id of a connection that is not authenticated.
const NoUser uint32 = 1<<32 - 1

// Client is a connection. Its id is unrelated to the 128-bit
// client id of frames.
type Client struct {
	ID                  uint32
	UserID              uint32 // or NoUser
	Transport           Transport
	Address             string // host:port
	ConsumerGroupsCount uint32
}

// Append encodes the entry.
func (p *Client) Append(dst []byte) []byte { return p.layout(encoder(dst)).out }

func (p *Client) layout(c *coder) *coder {
	return c.u32(&p.ID, &p.UserID).u8(&p.Transport).str32(&p.Address, "client address").u32(&p.ConsumerGroupsCount)
}

// Membership is a group that a client is a member of.
type Membership struct {
	StreamID, TopicID, GroupID uint32
}

// ClientDetails is the reply to GetMe and GetClient. Encoding writes the number of Groups as ConsumerGroupsCount.
type ClientDetails struct {
	Client
	Groups []Membership
}

// Append encodes the payload.
func (p *ClientDetails) Append(dst []byte) []byte { return p.layout(encoder(dst)).out }

// Decode reads the payload.
func (p *ClientDetails) Decode(src []byte) error { return p.layout(decoder(p, src)).err() }

func (p *ClientDetails) layout(c *coder) *coder {
	head := p.Client
	head.ConsumerGroupsCount = uint32(len(p.Groups))
	head.layout(c)
	return c.set(&p.Client, head).counted(&p.Groups, head.ConsumerGroupsCount, "client groups", 12, func(g *Membership) {
		c.u32(&g.StreamID, &g.TopicID, &g.GroupID)
	})
}

// Clients is the reply to GetClients.
type Clients struct {
	Clients []Client
}

// Append encodes the payload.
func (p *Clients) Append(dst []byte) []byte { return p.layout(encoder(dst)).out }

// Decode reads the payload.
func (p *Clients) Decode(src []byte) error { return p.layout(decoder(p, src)).err() }

func (p *Clients) layout(c *coder) *coder {
	return c.untilEnd(&p.Clients, func(e *Client) { e.layout(c) })
}
