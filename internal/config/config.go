package config

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/whippetmq/whippet/internal/base/dial"
	"github.com/whippetmq/whippet/internal/base/textfile"
)

// Config is the whole configuration of a node. Durations and sizes are parsed;
// zero means what defaults.toml says for the key. It is plain data: copy it
// freely, but do not change it while a server runs with it.
type Config struct {
	// Path is the data directory.
	Path string
	// RuntimeDir is where current_config.toml goes, relative to Path unless absolute.
	RuntimeDir string
	// AdvertisedAddress is the host a standalone node names to clients; empty = the bind address.
	AdvertisedAddress string
	// NodeName and Zone are node.name and node.zone; empty = the default, or those of the node's entry in cluster.nodes.
	NodeName, Zone string
	// Machine is node.machine, Instance is node.instance, and PasswordRotationFile is node.password_rotation_file. Each may be empty.
	Machine, Instance, PasswordRotationFile string
	// TrustedNetwork allows listeners without TLS that other hosts can reach.
	TrustedNetwork bool

	TCP       TCP
	HTTP      HTTP
	QUIC      QUIC
	WebSocket WebSocket
	Kafka     Kafka
	Bus       Bus
	Heartbeat Heartbeat
	Groups    Groups
	Cleaner   Cleaner
	Scrub     Scrub
	Tokens    Tokens
	Metadata  Metadata
	Partition Partition
	Sharding  Sharding
	Logging   Logging
	Crypt     Encryption
	Telemetry Telemetry
	Cluster   Cluster

	SchemaRegistry SchemaRegistry
	Audit          Audit
	Mirror         Mirror
	Tiered         Tiered

	// Root says with which credentials the root user is made on an empty data directory.
	Root Root
	// Fresh deletes the data directory before the start (--fresh).
	Fresh bool
	// ReplicaID is the entry of cluster.nodes this process is; -1 = not given.
	ReplicaID int

	origins                   map[string]Origin
	image, up, kafkaVariables bool // see InImage, UpInImage and UsesKafkaVariables
}

// TLS of one listener.
type TLS struct {
	Enabled    bool
	SelfSigned bool
	CertFile   string
	KeyFile    string
}

// sampleCertificate is the default of cert_file. A configuration that keeps it has not named a certificate.
const sampleCertificate = "core/certs/iggy_cert.pem"

// TemporaryCertificateName is the common name of a certificate that a node generates at its start.
const TemporaryCertificateName = "Whippet's temporary certificate"

// SelfMade reports whether a certificate is made at the start: it was asked for, and none was named.
func (t TLS) SelfMade() bool {
	if !t.SelfSigned || t.named() {
		return false
	}
	_, err := os.Stat(t.CertFile)
	return err != nil
}

func (t TLS) named() bool { return t.CertFile != "" && t.CertFile != sampleCertificate }

// TCP is the binary protocol over TCP.
type TCP struct {
	Enabled bool
	Address string
	TLS     TLS
}

// HTTP is the JSON interface.
type HTTP struct {
	Enabled        bool
	Address        string
	MaxRequestSize ByteSize
	WebUI          bool
	AllowedHosts   []string
	CORS           CORS
	JWT            JWT
	MetricsEnabled bool
	MetricsPath    string
	MetricsToken   string
	TLS            TLS
}

// CORS of the HTTP interface.
type CORS struct {
	Enabled             bool
	AllowedMethods      []string
	AllowedOrigins      []string
	AllowedHeaders      []string
	ExposedHeaders      []string
	AllowCredentials    bool
	AllowPrivateNetwork bool
}

// JWT of the HTTP interface.
type JWT struct {
	Algorithm      string
	Issuer         string
	Audience       string
	ValidIssuers   []string
	ValidAudiences []string
	// AccessExpiry 0 = never.
	AccessExpiry    time.Duration
	ClockSkew       time.Duration
	NotBefore       time.Duration
	EncodingSecret  string
	DecodingSecret  string
	UseBase64Secret bool
	TrustedIssuers  []TrustedIssuer
}

// TrustedIssuer is a foreign issuer of tokens.
type TrustedIssuer struct {
	Issuer   string
	JWKSURL  string
	Audience string
	// UserID or Username names the user that the tokens authenticate as.
	UserID   uint32
	Username string
	// UsernameClaim, in their place, is the claim that names the user of each token, after UsernamePrefix.
	UsernameClaim  string
	UsernamePrefix string
	// AudienceClaim is the claim that must include Audience; empty = "aud".
	AudienceClaim string
	// GroupsClaim is the claim that lists the user's groups; empty = none.
	GroupsClaim string
	// RequiredClaims is a URL query. For each of its names, a token must have a claim with one of the values.
	RequiredClaims string
	// CAFile verifies the issuer's servers; empty = the system's CAs.
	CAFile string
	// UseIDToken makes the ID tokens of ClientID and CLIClientID the credential, in place of access tokens for Audience.
	UseIDToken bool

	// ClientID, if not empty, makes the console offer a login through the issuer.
	ClientID     string
	ClientSecret string // empty for a public client
	// RedirectURL is the console's public address.
	RedirectURL string
	// Scopes are separated by spaces. The scope openid is always requested.
	Scopes string
	// DisplayName is the issuer's name on the login page; empty = its host.
	DisplayName string
	// LoginParameters is a URL query that the console and the CLI add to their authorization requests.
	LoginParameters string

	// CLIClientID is the CLI's client. Anybody can read it and the next two from a node.
	CLIClientID     string
	CLIClientSecret string
	// CLIRedirectURL is on the loopback interface; empty = the default.
	CLIRedirectURL string
}

// QUIC is the binary protocol over QUIC.
type QUIC struct {
	Enabled             bool
	Address             string
	MaxStreams          int64
	InitialMTU          ByteSize
	SendWindow          ByteSize
	ReceiveWindow       ByteSize
	StreamReceiveWindow ByteSize
	KeepAlive           time.Duration
	MaxIdle             time.Duration
	SelfSigned          bool
	CertFile            string
	KeyFile             string
}

// TLS is what QUIC cannot do without.
func (q QUIC) TLS() TLS {
	return TLS{Enabled: true, SelfSigned: q.SelfSigned, CertFile: q.CertFile, KeyFile: q.KeyFile}
}

// WebSocket is the binary protocol over WebSocket.
type WebSocket struct {
	Enabled        bool
	Address        string
	ReadBuffer     ByteSize
	WriteBuffer    ByteSize
	MaxWriteBuffer ByteSize
	MaxMessage     ByteSize
	MaxFrame       ByteSize
	AcceptUnmasked bool
	TLS            TLS
}

// Bus is what all transports of the binary protocol share ([message_bus]).
type Bus struct {
	// MaxMessage is the largest frame, header and body.
	MaxMessage ByteSize
	// MaxConnections: 0 = no limit, -1 = half of the soft limit of open files.
	MaxConnections int64
	// ClientQueue bounds the answered frames of one connection that are not yet written.
	ClientQueue    int64
	HandshakeGrace time.Duration
	CloseGrace     time.Duration
	ClosePeer      time.Duration
	Reconnect      time.Duration
}

// Heartbeat rules of clients.
type Heartbeat struct {
	Enabled  bool
	Interval time.Duration
}

// Groups are the timings of consumer groups.
type Groups struct {
	RebalancingTimeout time.Duration
	SessionTimeout     time.Duration
	HeartbeatInterval  time.Duration
}

// Cleaner runs retention.
type Cleaner struct {
	Enabled  bool
	Interval time.Duration
	// KeepUnread is how long messages are kept for a consumer that has not passed them and is not heard of.
	KeepUnread time.Duration
}

// Scrub verifies the node's segments in the background.
type Scrub struct {
	Enabled bool
	// Interval is the time from the end of a pass to the start of the next.
	Interval time.Duration
	// Rate limits the bytes per second that a pass reads.
	Rate ByteSize
	// BeforeRemoval verifies the replicas that stay before a move or a lower replication factor removes one.
	BeforeRemoval bool
}

// Tokens are personal access tokens.
type Tokens struct {
	MaxPerUser      int64
	CleanerEnabled  bool
	CleanerInterval time.Duration
}

// Metadata bounds the metadata state.
type Metadata struct {
	MaxClients    int64
	MaxPartitions int64
}

// Partition bounds one partition's state.
type Partition struct {
	ValidateChecksum   bool
	MaxConsumerOffsets int64
	MaxDedupClients    int64
}

// Sharding says how many worker shards run.
type Sharding struct {
	CPUAllocation string
	// Shards is CPUAllocation resolved; 0 = one per usable CPU.
	Shards       int
	DrainTimeout time.Duration

	// Limits of deferred polls and fetches. DeferredPending and DeferredInFlightBytes are per shard.
	DeferredWait                               time.Duration
	DeferredPending, DeferredPendingPerSession int64
	DeferredReadBytes, DeferredInFlightBytes   ByteSize
}

// Logging of the process.
type Logging struct {
	Path            string
	Level           string
	Format          string
	FileEnabled     bool
	MaxFileSize     ByteSize
	MaxTotalSize    ByteSize
	RotationCheck   time.Duration
	Retention       time.Duration
	SysinfoInterval time.Duration
}

// Encryption of messages at rest.
type Encryption struct {
	Enabled bool
	// Key and KeyFile hold keys, the file as text.
	Key     string
	KeyFile string
	// PreviousKeys only decrypt. They are separated by commas.
	PreviousKeys string
}

// Keys are all keys that are given. The first one encrypts.
func (e Encryption) Keys() ([][]byte, error) {
	keys, err := e.currentKeys()
	if err != nil {
		return nil, err
	}
	previous, err := parseKeys(e.PreviousKeys)
	switch {
	case err != nil:
		return nil, &Problem{Key: "encryption.previous_keys", Given: mask, Takes: "expected " + err.Error()}
	case len(keys) == 0 && len(previous) > 0:
		return nil, &Problem{
			Key: "encryption.previous_keys", Given: mask, from: []string{"encryption.key"},
			Takes: "needs a current key in encryption.key or encryption.key_file",
		}
	}
	return append(keys, previous...), nil
}

func (e Encryption) currentKeys() ([][]byte, error) {
	keys, err := parseKeys(e.Key)
	if err != nil {
		return nil, &Problem{Key: "encryption.key", Given: mask, Takes: "expected " + err.Error()}
	}
	if e.KeyFile == "" {
		return keys, nil
	}
	text, err := textfile.Read(e.KeyFile)
	var more [][]byte
	if err == nil {
		more, err = parseKeys(string(text))
	}
	if err != nil {
		return nil, &Problem{Key: "encryption.key_file", Given: strconv.Quote(e.KeyFile), Takes: "expected a key file: " + err.Error()}
	}
	return append(keys, more...), nil
}

// Telemetry export.
type Telemetry struct {
	Enabled         bool
	ServiceName     string
	LogsTransport   string
	LogsEndpoint    string
	MetricsEndpoint string // "" = none are exported
	MetricsInterval time.Duration

	// LogsHeaders, MetricsHeaders and ResourceAttributes are lists such as "a=1,b=2", with percent-encoded values.
	LogsHeaders, MetricsHeaders, ResourceAttributes string
	// Timeout of one request.
	Timeout time.Duration
	// Compression is "none" or "gzip".
	Compression string
	// CAFile verifies the collector; CertFile and KeyFile are the client certificate.
	CAFile, CertFile, KeyFile string
}

// Cluster is the roster and the rules between nodes.
type Cluster struct {
	Enabled          bool
	Name             string
	HeartbeatTimeout time.Duration
	Forwarding       bool
	Placement        string
	Rebalance        bool
	Nodes            []Node
	AuthEnabled      bool
	Secret           string
	PreviousSecret   string
	TLS              ClusterTLS
	// ForwardedNetworks has the clients that may be unable to reach the advertised addresses.
	ForwardedNetworks Networks
	// Join has addresses of nodes, by which a node with an empty directory joins their cluster.
	Join []string
	// Address is the peer address of a node that is not in Nodes; empty = that of TCP, with the port plus 10000.
	Address string
	// ReplicationFactor is the default of new topics: "all" or a number. See DefaultFactor.
	ReplicationFactor string
	// WriteCaching gives the config write.caching to new topics that do not choose a durability.
	WriteCaching bool
	// AutoBalance lets the controller even out replicas and preferred primaries.
	AutoBalance bool
	// MoveRate limits the bytes per second that a node sends, and that it receives, to fill new replicas.
	MoveRate ByteSize
	// MetadataVoters is "auto" or the highest number of voters of the metadata group.
	MetadataVoters string
	// ShutdownWait is how long a graceful shutdown waits until the cluster can spare the node; 0 = it does not wait.
	ShutdownWait time.Duration
	// AddressCacheTime is how long clients may keep using the former address of a node that has restarted.
	AddressCacheTime time.Duration
}

// ClusterTLS of the link between nodes.
type ClusterTLS struct {
	Enabled    bool
	SelfSigned bool
	CertFile   string
	KeyFile    string
	CAFile     string
}

// Node is one entry of the roster, identical on every node.
type Node struct {
	Name      string
	Host      string // an IP address or a DNS name, which is looked up again for each connection
	ReplicaID uint8
	Ports     Ports
	// Advertised is the host that clients are told; empty = Host.
	Advertised string
	// PerNetwork overrides Advertised for clients of a network; longest prefix wins.
	PerNetwork []Advertised
	// Rack is the node's zone: replicas are spread over zones.
	Rack string
}

// Ports of a node; 0 = not offered.
type Ports struct {
	TCP       uint16
	QUIC      uint16
	HTTP      uint16
	WebSocket uint16
	Replica   uint16
	Kafka     uint16
}

// Advertised is the host told to the clients of one network.
type Advertised struct {
	Network netip.Prefix
	Address string
}

// Origin says where a value came from.
type Origin struct {
	// Source is "default", "file", "variable" or "flag".
	Source string
	// Where is the file and line, the variable's or the flag's name; empty for defaults.
	Where string
}

// Origin of the value of a key, named by its dotted path.
func (c *Config) Origin(key string) Origin {
	if o, ok := c.origins[key]; ok {
		return o
	}
	return Origin{Source: "default"}
}

// RuntimePath is the directory of current_config.toml.
func (c *Config) RuntimePath() string {
	if filepath.IsAbs(c.RuntimeDir) {
		return c.RuntimeDir
	}
	return filepath.Join(c.Path, c.RuntimeDir)
}

// HostFor is the host that a client at the given address is told for this node.
func (n Node) HostFor(client netip.Addr) string {
	best, host := -1, n.Advertised
	for _, a := range n.PerNetwork {
		if client.IsValid() && a.Network.Contains(client.Unmap()) && a.Network.Bits() > best {
			best, host = a.Network.Bits(), a.Address
		}
	}
	if host == "" {
		return n.Host
	}
	return host
}

// Loopback reports whether only this machine can reach the node.
func (n Node) Loopback() bool { return dial.LoopbackHost(n.Host) }

// PeerAddress is where other nodes dial.
func (n Node) PeerAddress() string {
	return net.JoinHostPort(n.Host, strconv.Itoa(int(n.Ports.Replica)))
}

// PeerListen is where the node listens for them: on its own address, or on all when it is known by a name, which may lead to
// another address tomorrow.
func (n Node) PeerListen() string {
	if _, err := netip.ParseAddr(n.Host); err != nil && !n.Loopback() {
		return net.JoinHostPort("", strconv.Itoa(int(n.Ports.Replica)))
	}
	return n.PeerAddress()
}

// Secrets are the keys that sign and check tokens; nil = none is configured. One that is given alone does both.
func (j JWT) Secrets() (encode, decode []byte, err error) {
	encode, decode = []byte(cmp.Or(j.EncodingSecret, j.DecodingSecret)), []byte(cmp.Or(j.DecodingSecret, j.EncodingSecret))
	if len(encode) == 0 {
		return nil, nil, nil
	}
	if !j.UseBase64Secret {
		return encode, decode, nil
	}
	if encode, err = base64.StdEncoding.DecodeString(string(encode)); err != nil {
		return nil, nil, fmt.Errorf("encoding_secret: %w", err)
	}
	if decode, err = base64.StdEncoding.DecodeString(string(decode)); err != nil {
		return nil, nil, fmt.Errorf("decoding_secret: %w", err)
	}
	return encode, decode, nil
}
