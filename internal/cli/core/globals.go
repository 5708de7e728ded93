package core

// Globals are the options of every command; the short forms are added by argv.ExpandShorts, since Iggy uses
// the same letters again in its commands.
type Globals struct {
	JSON     bool       `name:"json" help:"Print one JSON document per result."`
	Quiet    bool       `name:"quiet" help:"Do not print results."`
	Debug    string     `name:"debug" placeholder:"FILE" help:"Write a debug trace to FILE, overwriting it."`
	By       string     `name:"by" enum:"auto,id,name" default:"auto" placeholder:"id|name" help:"Interpret numeric arguments as IDs or as names. Default: whichever exists."`
	Generate shellsFlag `name:"generate" placeholder:"SHELL" help:"Print a completion script for bash, elvish, fish, powershell or zsh."`

	Connect   string `name:"connect" group:"connection" placeholder:"URL" help:"Connection string, whippet://user:password@host:port, or host:port with --username or --token. Default: $$WHIPPET_CONNECT, then the active context, then a running \"whippet up\". The options below override parts of the first two."`
	Username  string `name:"username" group:"connection" placeholder:"NAME" help:"Log in as NAME. Prompts for the password unless --password is set."`
	Password  string `name:"password" group:"connection" placeholder:"TEXT" help:"Password for --username."`
	Token     string `name:"token" group:"connection" placeholder:"TOKEN" help:"Log in with a personal access token."`
	TokenName string `name:"token-name" group:"connection" placeholder:"NAME" help:"Log in with the token stored under NAME."`

	CommandConfig string `name:"command-config" group:"connection" type:"path" placeholder:"FILE" help:"Take the brokers, credentials, TLS settings and schema registry from a Kafka client.properties file."`

	Transport            string `name:"transport" group:"connection" enum:"tcp,quic,http,ws" default:"tcp" help:"tcp, quic, ws or http (${default})."`
	TCPServerAddress     string `name:"tcp-server-address" aliases:"bootstrap-server,brokers" group:"connection" default:"127.0.0.1:8090" placeholder:"HOST:PORT" help:"Comma-separated addresses of Kafka or TCP listeners (${default}). Also --bootstrap-server or --brokers."`
	TCPReconnectRetries  string `name:"tcp-reconnection-max-retries" group:"connection" default:"10" placeholder:"N" help:"Maximum number of reconnection attempts, or unlimited. Default: ${default} for the first connection, then unlimited."`
	TCPReconnectInterval string `name:"tcp-reconnection-interval" group:"connection" default:"1s" placeholder:"TIME" help:"Delay between reconnection attempts (${default})."`
	TCPTLSEnabled        bool   `name:"tcp-tls-enabled" group:"connection" help:"Use TLS."`
	TCPTLSDomain         string `name:"tcp-tls-domain" group:"connection" default:"localhost" placeholder:"NAME" help:"Expected name in the server's certificate (${default})."`
	EncryptionKey        string `name:"encryption-key" group:"connection" placeholder:"BASE64" help:"Encrypt and decrypt payloads with this AES-256-GCM key."`
	Timeout              string `name:"timeout" group:"connection" default:"30s" placeholder:"TIME" help:"Request timeout (${default})."`

	Registry RegistryFlags   `embed:""`
	Other    otherTransports `embed:""`
}

// otherTransports are the options of transports beside TCP. Those of buffers and windows are accepted without effect, so
// that scripts and contexts written for Iggy go on to parse.
type otherTransports struct {
	CredentialsUsername string `name:"credentials-username" hidden:""`
	CredentialsPassword string `name:"credentials-password" hidden:""`

	// KafkaListener records in a context that the address was given with --brokers.
	KafkaListener bool `name:"kafka-listener" hidden:""`

	HTTPAPIURL  string `name:"http-api-url" group:"connection" default:"http://localhost:3000" placeholder:"URL" help:"Server URL for --transport http (${default})."`
	HTTPRetries string `name:"http-retries" hidden:"" default:"3"`

	QUICClientAddress    string `name:"quic-client-address" hidden:"" default:"127.0.0.1:0"`
	QUICServerAddress    string `name:"quic-server-address" group:"connection" default:"127.0.0.1:8080" placeholder:"HOST:PORT" help:"Server address for --transport quic (${default})."`
	QUICServerName       string `name:"quic-server-name" hidden:"" default:"localhost"`
	QUICRetries          string `name:"quic-reconnection-max-retries" hidden:"" default:"10"`
	QUICInterval         string `name:"quic-reconnection-interval" hidden:"" default:"1s"`
	QUICStreams          uint64 `name:"quic-max-concurrent-bidi-streams" hidden:"" default:"10000"`
	QUICDatagrams        uint64 `name:"quic-datagram-send-buffer-size" hidden:"" default:"100000"`
	QUICInitialMTU       uint16 `name:"quic-initial-mtu" hidden:"" default:"1200"`
	QUICSendWindow       uint64 `name:"quic-send-window" hidden:"" default:"1000000"`
	QUICReceiveWindow    uint64 `name:"quic-receive-window" hidden:"" default:"1000000"`
	QUICResponseBuffer   uint64 `name:"quic-response-buffer-size" hidden:"" default:"1048576"`
	QUICKeepAlive        uint64 `name:"quic-keep-alive-interval" hidden:"" default:"5000"`
	QUICMaxIdle          uint64 `name:"quic-max-idle-timeout" hidden:"" default:"100000"`
	QUICValidate         bool   `name:"quic-validate-certificate" hidden:""`
	WebSocketAddress     string `name:"websocket-server-address" group:"connection" default:"127.0.0.1:8092" placeholder:"HOST:PORT" help:"Server address for --transport ws (${default})."`
	WebSocketMaxRetries  string `name:"websocket-reconnection-max-retries" hidden:"" default:"10"`
	WebSocketReconnectIn string `name:"websocket-reconnection-interval" hidden:"" default:"1s"`
}

// RegistryFlags are the connection options of a schema registry.
type RegistryFlags struct {
	URL      string `name:"schema-registry-url" group:"connection" placeholder:"URL" help:"Schema registry for decoding, encoding and \"whippet schema\", in place of the built-in one. Default: $$WHIPPET_SCHEMA_REGISTRY_URL, then the active context."`
	Username string `name:"schema-registry-username" group:"connection" placeholder:"NAME" help:"User or API key for the schema registry."`
	Password string `name:"schema-registry-password" group:"connection" placeholder:"TEXT" help:"Its password."`
	Token    string `name:"schema-registry-token" group:"connection" placeholder:"TOKEN" help:"Bearer token for the schema registry."`
	CAFile   string `name:"schema-registry-tls-ca-file" group:"connection" type:"path" placeholder:"FILE" help:"CA certificates of the schema registry."`
	CertFile string `name:"schema-registry-tls-cert-file" group:"connection" type:"path" placeholder:"FILE" help:"Client certificate for the schema registry."`
	KeyFile  string `name:"schema-registry-tls-key-file" group:"connection" type:"path" placeholder:"FILE" help:"Its private key."`
}
