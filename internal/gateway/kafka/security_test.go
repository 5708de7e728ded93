package kafka_test

import (
	"crypto/tls"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

func requireLogin(c *server.Config) { c.Kafka.AnonymousUser = "" }

func (c *rawConn) login(user, secret string) int16 {
	call[*kmsg.SASLHandshakeResponse](c, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"})
	req := &kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: []byte("\x00" + user + "\x00" + secret)}
	return call[*kmsg.SASLAuthenticateResponse](c, req).ErrorCode
}

func TestSASLOverTLS(t *testing.T) {
	n := start(t, requireLogin, func(c *server.Config) { c.Kafka.TLS.Enabled, c.Kafka.TLS.SelfSigned = true, true })
	opts := []kgo.Opt{
		kgo.DialTLSConfig(&tls.Config{InsecureSkipVerify: true}),
		kgo.SASL(plain.Auth{User: whippettest.Username, Pass: whippettest.Password}.AsMechanism()),
	}
	must(0, n.franz(opts...).ProduceSync(n.ctx, &kgo.Record{Topic: "t", Value: []byte("secret")}).FirstErr())
	if r := n.consume("t", 1, opts...)[0]; string(r.Value) != "secret" {
		t.Errorf("read %q", r.Value)
	}
}

func TestAuthenticationIsRequired(t *testing.T) {
	n := start(t, requireLogin)
	c := n.dial()
	c.send(metadataRequest())
	c.wantClosed()

	c = n.dial()
	handshake := call[*kmsg.SASLHandshakeResponse](c, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "GSSAPI"})
	wantCode(t, "other mechanism", handshake.ErrorCode, kerr.UnsupportedSaslMechanism)
	c.wantClosed()

	c = n.dial()
	wantCode(t, "wrong password", c.login(whippettest.Username, "wrong"), kerr.SaslAuthenticationFailed)
	c.wantClosed()

	// Version 0 of the handshake is followed by a bare token.
	c = n.dial()
	call[*kmsg.SASLHandshakeResponse](c, &kmsg.SASLHandshakeRequest{Mechanism: "PLAIN"})
	must(c.Write([]byte("\x00\x00\x00\x0a\x00iggy\x00iggy")))
	if len(c.readFrame()) != 0 || len(c.metadata().Brokers) != 1 {
		t.Error("not logged in")
	}
}

func TestAnonymousAccessEndsWithTheHandshake(t *testing.T) {
	c := start(t).dial()
	call[*kmsg.SASLHandshakeResponse](c, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"})
	c.send(metadataRequest())
	c.wantClosed()
}

func TestUnauthenticatedConnectionsTimeOut(t *testing.T) {
	c := start(t, requireLogin, func(c *server.Config) { c.Bus.HandshakeGrace = 50 * time.Millisecond }).dial()
	greeting := kmsg.NewRequestFormatter().AppendRequest(nil, &kmsg.ApiVersionsRequest{}, 1)
	for err := error(nil); err == nil; { // greetings do not extend the deadline
		if _, err = c.Write(greeting); err == nil {
			_, err = c.Read(make([]byte, 4096))
		}
	}
	c.wantClosed()
}

func TestPermissionsAndTokens(t *testing.T) {
	n := start(t)
	admin, iggy := n.dial(), n.iggy()
	admin.mustCreate("inbox", 1)
	admin.mustCreate("hidden", 1)
	sender := &wire.Permissions{Streams: []wire.StreamPermissions{{Topics: []wire.TopicPermissions{{SendMessages: true}}}}}
	must(iggy.CreateUser(n.ctx, wire.CreateUser{Username: "alice", Password: "password", Status: wire.UserActive, Permissions: sender}))
	c := n.dial()
	wantCode(t, "login", c.login("alice", "password"), nil)
	if topics := c.metadata().Topics; len(topics) != 1 || *topics[0].Topic != "inbox" {
		t.Errorf("alice sees %d topics", len(topics))
	}
	wantCode(t, "produce", c.produce("inbox", batch(nil, "x")).ErrorCode, nil)
	autoCreate := metadataRequest("new")
	autoCreate.AllowAutoTopicCreation = true
	wantCode(t, "auto-creation", call[*kmsg.MetadataResponse](c, autoCreate).Topics[0].ErrorCode, kerr.UnknownTopicOrPartition)
	grow := &kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "inbox", Count: 2}}}
	remove := &kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{"inbox"}}
	describe := &kmsg.DescribeConfigsRequest{
		Version: 4, Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "hidden"}},
	}
	for api, code := range map[string]int16{
		"Metadata":         c.metadata("hidden").Topics[0].ErrorCode,
		"Produce":          c.produce("hidden", batch(nil, "x")).ErrorCode,
		"Fetch":            c.fetch(fetchRequest("inbox", 1, 0))[0].ErrorCode,
		"ListOffsets":      call[*kmsg.ListOffsetsResponse](c, listOffsetsRequest("inbox", -1)).Topics[0].Partitions[0].ErrorCode,
		"CreateTopics":     c.createTopics(newTopic("new", 1))[0].ErrorCode,
		"CreatePartitions": call[*kmsg.CreatePartitionsResponse](c, grow).Topics[0].ErrorCode,
		"DeleteTopics":     call[*kmsg.DeleteTopicsResponse](c, remove).Topics[0].ErrorCode,
		"DescribeConfigs":  call[*kmsg.DescribeConfigsResponse](c, describe).Resources[0].ErrorCode,
	} {
		wantCode(t, api, code, kerr.TopicAuthorizationFailed)
	}

	token := must(iggy.CreateToken(n.ctx, "kafka", time.Hour))
	wantCode(t, "another user's token", n.dial().login("alice", token), kerr.SaslAuthenticationFailed)
	byToken := n.dial()
	wantCode(t, "token", byToken.login(whippettest.Username, token), nil)
	wantCode(t, "produce with the token", byToken.produce("hidden", batch(nil, "x")).ErrorCode, nil)
	must(0, iggy.DeleteToken(n.ctx, "kafka"))
	must(0, iggy.DeleteUser(n.ctx, "alice"))
	for _, ended := range []*rawConn{byToken, c} {
		ended.send(produceRequest("inbox", batch(nil, "x")))
		ended.wantClosed()
	}
}
