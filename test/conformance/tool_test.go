package conformance

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
)

// Tool is a client of one kind, connected. It is used by one goroutine at a time.
type Tool interface {
	// Do carries out a command of the protocol, by Iggy's name for it in snake case, and reads the result into
	// reply unless that is nil. What does not exist leaves a pointer nil. An error of the server has its wire.ErrorCode in the
	// chain; what this kind of client cannot do at all is [Unsupported].
	Do(ctx context.Context, command string, args Args, reply any) error
	Close() error
}

// Unsupported is why a tool cannot do a thing.
type Unsupported string

func (u Unsupported) Error() string { return string(u) }

// Declined is a tool's own refusal of what no server would take: it did not ask one.
type Declined string

func (d Declined) Error() string { return string(d) }

// Login says where to connect, and as whom. Without credentials the tool is connected and not signed in.
type Login struct {
	Address   string `json:"address"`   // of the transport
	Transport string `json:"transport"` // tcp, quic, websocket or http
	Username  string `json:"username,omitempty"`
	Password  string `json:"password,omitempty"`
	Token     string `json:"token,omitempty"`

	TLS           string `json:"tls,omitempty"`            // a file with the authority to trust, or anyCertificate; "" = no TLS
	EncryptionKey string `json:"encryption_key,omitempty"` // base64, of what the client encrypts

	NoRouting bool `json:"-"` // the Go client sends everything over its session
}

// ID names a stream, topic, group, user or consumer: a string is its name, a uint32 its number. So they are in JSON.
type ID any

// Args are those of all commands. What is made is named where it is named afterwards: create_topic has Stream and Topic.
type Args struct {
	Stream    ID     `json:"stream,omitempty"`
	Topic     ID     `json:"topic,omitempty"`
	Group     ID     `json:"group,omitempty"`
	User      ID     `json:"user,omitempty"`
	Name      string `json:"name,omitempty"` // the new one in an update; that of a token
	Partition uint32 `json:"partition"`
	Count     uint32 `json:"count"` // of partitions, segments or messages

	Options map[string]string `json:"options,omitempty"` // of a topic, under the keys of the protocol
	Reset   []string          `json:"reset,omitempty"`   // reset_topic_options
	Scope   string            `json:"scope,omitempty"`   // describe_options: topic, stream or user

	Partitioning *Partitioning `json:"partitioning,omitempty"`
	Messages     []Message     `json:"messages,omitempty"`
	Consumer     *Consumer     `json:"consumer,omitempty"`
	Strategy     *Strategy     `json:"strategy,omitempty"`
	AutoCommit   bool          `json:"auto_commit,omitempty"`
	Offset       uint64        `json:"offset"`
	Background   bool          `json:"background,omitempty"` // produce
	Producer     *Producer     `json:"producer,omitempty"`   // send_sequenced
	Wait         uint64        `json:"wait,omitempty"`       // of a poll, in microseconds

	Password    string       `json:"password,omitempty"`
	NewPassword string       `json:"new_password,omitempty"`
	Status      string       `json:"status,omitempty"` // active or inactive
	Permissions *Permissions `json:"permissions,omitempty"`
	Expiry      uint64       `json:"expiry,omitempty"` // of a token, in microseconds from now; 0 = never
	Token       string       `json:"token,omitempty"`  // login_with_personal_access_token
	Client      uint32       `json:"client,omitempty"` // get_client

	Code    uint32 `json:"code,omitempty"`    // raw: any command by its code
	Payload []byte `json:"payload,omitempty"` // raw
}

// Partitioning chooses the partition of a send.
type Partitioning struct {
	Kind string `json:"kind"`            // balanced, partition or key
	ID   uint32 `json:"id"`              // of the partition
	Key  []byte `json:"value,omitempty"` // of the messages
}

// Producer identifies a batch of an idempotent producer.
type Producer struct {
	ID       uint64 `json:"id"`
	Epoch    uint16 `json:"epoch"`
	Sequence uint32 `json:"sequence"`
}

// Consumer is who polls or stores offsets.
type Consumer struct {
	Kind string `json:"kind"` // consumer, group or external
	ID   ID     `json:"id"`
}

// Strategy is where a poll begins.
type Strategy struct {
	Kind  string `json:"kind"`  // offset, timestamp, first, last or next
	Value uint64 `json:"value"` // an offset, or microseconds
}

// Message is sent with Payload, ID and Headers; the rest is what a poll tells.
type Message struct {
	ID        string   `json:"id,omitempty"` // decimal, of 128 bits
	Payload   []byte   `json:"payload"`
	Headers   []Header `json:"headers,omitempty"`
	Offset    uint64   `json:"offset"`
	Timestamp uint64   `json:"timestamp"`
	Checksum  string   `json:"checksum,omitempty"` // decimal; only Iggy's clients report it
}

// Header is one of a message's.
type Header struct {
	Key   Value `json:"key"`
	Value Value `json:"value"`
}

// Value has the protocol's name of its kind, and the bytes that the protocol has for it.
type Value struct {
	Kind string `json:"kind"`
	Data []byte `json:"value"`
}

// What commands answer. Fields that no row compares are left out.
type (
	// Confirmation answers send_messages.
	Confirmation struct {
		Partition uint32 `json:"partition_id"`
		Offset    uint64 `json:"base_offset"`
	}

	Polled struct {
		Partition     uint32    `json:"partition_id"`
		CurrentOffset uint64    `json:"current_offset"`
		Messages      []Message `json:"messages"`
	}

	Stream struct {
		ID        uint32  `json:"id"`
		CreatedAt uint64  `json:"created_at"`
		Name      string  `json:"name"`
		Size      Size    `json:"size"`
		Messages  uint64  `json:"messages_count"`
		Topics    uint32  `json:"topics_count"`
		List      []Topic `json:"topics,omitempty"` // get_stream only
	}

	Topic struct {
		ID            uint32            `json:"id"`
		CreatedAt     uint64            `json:"created_at"`
		Name          string            `json:"name"`
		Size          Size              `json:"size"`
		MessageExpiry uint64            `json:"message_expiry"`
		Compression   string            `json:"compression_algorithm"`
		MaxSize       uint64            `json:"max_topic_size"`
		Messages      uint64            `json:"messages_count"`
		Partitions    uint32            `json:"partitions_count"`
		Options       map[string]Option `json:"options"`
		List          []Partition       `json:"partitions,omitempty"` // get_topic only
	}

	Option struct {
		Value    string `json:"value"`
		Explicit bool   `json:"explicit"`
	}

	// OptionSpec is an entry of describe_options.
	OptionSpec struct {
		Key         string `json:"key"`
		Kind        string `json:"kind"`
		Description string `json:"description"`
	}

	Partition struct {
		ID            uint32 `json:"id"`
		Segments      uint32 `json:"segments_count"`
		CurrentOffset uint64 `json:"current_offset"`
		Size          Size   `json:"size"`
		Messages      uint64 `json:"messages_count"`
	}

	Group struct {
		ID         uint32   `json:"id"`
		Name       string   `json:"name"`
		Partitions uint32   `json:"partitions_count"`
		Members    uint32   `json:"members_count"`
		List       []Member `json:"members,omitempty"` // get_consumer_group only
	}

	Member struct {
		ID         uint32   `json:"id"`
		Partitions []uint32 `json:"partitions,omitempty"`
	}

	Offset struct {
		Partition uint32 `json:"partition_id"`
		Current   uint64 `json:"current_offset"`
		Stored    uint64 `json:"stored_offset"`
	}

	User struct {
		ID          uint32       `json:"id"`
		Username    string       `json:"username"`
		Status      string       `json:"status"`
		Permissions *Permissions `json:"permissions"` // get_user only
	}

	// Token is an entry of get_personal_access_tokens; create_personal_access_token answers {"token": "..."}.
	Token struct {
		Name     string  `json:"name"`
		ExpiryAt *uint64 `json:"expiry_at"` // microseconds; nil = never
	}

	// Client answers get_me and get_client, and is an entry of get_clients.
	Client struct {
		ID          uint32       `json:"client_id"`
		User        *uint32      `json:"user_id"`
		Address     string       `json:"address"`
		Transport   string       `json:"transport"` // TCP, QUIC, WebSocket
		Groups      uint32       `json:"consumer_groups_count"`
		Memberships []Membership `json:"consumer_groups,omitempty"` // not in get_clients
	}

	Membership struct {
		Stream uint32 `json:"stream_id"`
		Topic  uint32 `json:"topic_id"`
		Group  uint32 `json:"group_id"`
	}

	Stats struct {
		Streams    uint32 `json:"streams_count"`
		Topics     uint32 `json:"topics_count"`
		Partitions uint32 `json:"partitions_count"`
		Segments   uint32 `json:"segments_count"`
		Messages   uint64 `json:"messages_count"`
		Clients    uint32 `json:"clients_count"`
		Groups     uint32 `json:"consumer_groups_count"`
		Size       Size   `json:"messages_size_bytes"`
	}

	// Cluster answers get_cluster_metadata.
	Cluster struct {
		Name  string `json:"name"`
		Nodes []Node `json:"nodes"`
	}

	Node struct {
		Name      string            `json:"name"`
		IP        string            `json:"ip"`
		Endpoints map[string]uint16 `json:"endpoints"` // tcp, quic, http, websocket
		Role      string            `json:"role"`      // leader or follower
		Status    string            `json:"status"`
	}

	// Permissions are sent and answered.
	Permissions struct {
		Global  GlobalRights            `json:"global"`
		Streams map[uint32]StreamRights `json:"streams,omitempty"`
	}

	GlobalRights struct {
		ManageServers bool `json:"manage_servers"`
		ReadServers   bool `json:"read_servers"`
		ManageUsers   bool `json:"manage_users"`
		ReadUsers     bool `json:"read_users"`
		ManageStreams bool `json:"manage_streams"`
		ReadStreams   bool `json:"read_streams"`
		ManageTopics  bool `json:"manage_topics"`
		ReadTopics    bool `json:"read_topics"`
		PollMessages  bool `json:"poll_messages"`
		SendMessages  bool `json:"send_messages"`
	}

	StreamRights struct {
		ManageStream bool                   `json:"manage_stream"`
		ReadStream   bool                   `json:"read_stream"`
		ManageTopics bool                   `json:"manage_topics"`
		ReadTopics   bool                   `json:"read_topics"`
		PollMessages bool                   `json:"poll_messages"`
		SendMessages bool                   `json:"send_messages"`
		Topics       map[uint32]TopicRights `json:"topics,omitempty"`
	}

	TopicRights struct {
		ManageTopic  bool `json:"manage_topic"`
		ReadTopic    bool `json:"read_topic"`
		PollMessages bool `json:"poll_messages"`
		SendMessages bool `json:"send_messages"`
	}
)

// Size is a number of bytes. HTTP writes it with a unit: "1.5 MB".
type Size uint64

// UnmarshalJSON reads a number or a text with a unit.
func (s *Size) UnmarshalJSON(b []byte) error {
	text := strings.Trim(string(b), `"`)
	number, unit, _ := strings.Cut(text, " ")
	factor, known := map[string]float64{
		"": 1, "B": 1, "KB": 1e3, "MB": 1e6, "GB": 1e9, "KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30,
	}[unit]
	n, err := strconv.ParseFloat(number, 64)
	if err != nil || !known {
		return fmt.Errorf("%s is no size", text)
	}
	*s = Size(n*factor + 0.5)
	return nil
}

// UnmarshalJSON reads an object, or the bare value that the command line prints of what the user set.
func (o *Option) UnmarshalJSON(b []byte) error {
	if b[0] != '{' {
		*o = Option{strings.Trim(string(b), `"`), true}
		return nil
	}
	type fields Option
	return json.Unmarshal(b, (*fields)(o))
}

// into reads a result, which is in the shapes above, into a reply.
func into(result, reply any) error {
	if reply == nil {
		return nil
	}
	b, err := json.Marshal(result)
	if err != nil {
		return err
	}
	return json.Unmarshal(b, reply)
}
