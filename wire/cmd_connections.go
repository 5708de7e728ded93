package wire

// GetConnections requests the client connections of all nodes (9040). Reply: Connections.
type GetConnections struct{}

// Code is CodeGetConnections.
func (*GetConnections) Code() Code { return CodeGetConnections }

// Append encodes the body, which is empty.
func (*GetConnections) Append(dst []byte) []byte { return dst }

// Decode reads the body.
func (*GetConnections) Decode([]byte) error { return nil }

// Connections is the reply to GetConnections.
//
//	node str32, list of unreachable nodes str32, list of connections
type Connections struct {
	Node        string   // the name of the responding node
	Unreachable []string // nodes whose connections are missing
	Connections []Connection
}

// Connection is a client connection with what the client has said about itself. Unknown texts are empty.
//
//	the entry of GetClients, then node, user, client id, software name and software version str32, list of groups str32
type Connection struct {
	Client // its id is unique within the node

	Node, User                    string
	KafkaClientID                 string // client.id
	SoftwareName, SoftwareVersion string
	Groups                        []string // the names of the consumer groups in which it is a member
}

// Append encodes the payload.
func (p *Connections) Append(dst []byte) []byte { return p.layout(encoder(dst)).out }

// Decode reads the payload.
func (p *Connections) Decode(src []byte) error { return p.layout(decoder(p, src)).err() }

func (p *Connections) layout(c *coder) *coder {
	return c.str32(&p.Node, "node name").texts(&p.Unreachable, "node names").list(&p.Connections, "connections", 41, func(n *Connection) {
		n.layout(c).str32(&n.Node, "node name").str32(&n.User, "user name").str32(&n.KafkaClientID, "client id")
		c.str32(&n.SoftwareName, "software name").str32(&n.SoftwareVersion, "software version").texts(&n.Groups, "group names")
	})
}
