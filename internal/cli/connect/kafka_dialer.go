package connect

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/providerlogin"
	"github.com/whippetmq/whippet/internal/gateway/kafka"
	"github.com/whippetmq/whippet/wire"
)

// kafkaDialer authenticates on a Kafka listener as any of its clients does, and has the connection switched to Iggy's protocol.
type kafkaDialer struct {
	tcp        client.Dialer
	clientID   string
	mechanisms []sasl.Mechanism // the first that the listener offers is used; none = no SASL
}

// refusedError is a failure to log in on a Kafka listener that the client does not retry.
type refusedError struct{ advisedError }

func (e *refusedError) Unwrap() []error { return []error{&e.advisedError, wire.ErrInvalidCredentials} }

func refused(advice, format string, args ...any) error {
	return &refusedError{advisedError{fmt.Sprintf(format, args...), advice}}
}

const (
	kafkaLoginAdvice = "Pass an application's client.properties with --command-config FILE, or use --username NAME."
	bearerMechanism  = "OAUTHBEARER"
	// listenerLogin stands for the credentials in the client's options. A switched connection ignores them.
	listenerLogin = "kafka-listener"
)

// ForKafkaListener returns the options of a client whose addresses are those of a Kafka listener. It does not route, because a mapped port
// or a tunnel may be the only way to the cluster.
func (p *Plan) ForKafkaListener() client.Options {
	o := p.Options
	if p.in.Given["command-config"] && !p.in.File.namesUser() && !p.in.Given.SelectUser() {
		o.Username, o.Password, o.Token = "", "", "" // the file's application has no such login
	}
	mechanisms := p.in.File.mechanismsFor(&o)
	if p.Provider != nil {
		mechanisms = []sasl.Mechanism{p.providerMechanism()}
	}
	o.Dialer = &kafkaDialer{
		tcp:      cmp.Or[client.Dialer](o.Dialer, &client.TCPDialer{TLS: o.TLS}),
		clientID: cmp.Or(p.in.File.clientID, o.Name), mechanisms: mechanisms,
	}
	o.Username, o.Password, o.Token, o.NoRouting = listenerLogin, listenerLogin, "", true
	return o
}

// kafkaListener returns the dialer of the connection if that goes to a Kafka listener, or nil.
func (p *Plan) kafkaListener() *kafkaDialer {
	d, _ := p.Dialed.Dialer.(*kafkaDialer)
	return d
}

// OnKafkaListener reports whether Dial has gone to a Kafka listener.
func (p *Plan) OnKafkaListener() bool { return p.kafkaListener() != nil }

// mechanismsFor returns the ways to present the credentials of o. A mechanism that the file names is never replaced by a weaker one.
func (p *Properties) mechanismsFor(o *client.Options) []sasl.Mechanism {
	switch {
	case o.Token != "":
		return []sasl.Mechanism{oauth.Auth{Token: o.Token}.AsMechanism()}
	case p.withoutSASL && o.Username == p.username:
		return nil
	case o.Username == "" && p.mechanism == bearerMechanism:
		return []sasl.Mechanism{oauth.Oauth(p.issuer.fetchToken)}
	case o.Username == "":
		return nil
	}
	salted := scram.Auth{User: o.Username, Pass: o.Password}
	all := []sasl.Mechanism{
		plain.Auth{User: o.Username, Pass: o.Password}.AsMechanism(), salted.AsSha512Mechanism(), salted.AsSha256Mechanism(),
	}
	if i := slices.IndexFunc(all, func(m sasl.Mechanism) bool { return m.Name() == p.mechanism }); i >= 0 {
		return all[i : i+1]
	}
	if strings.Contains(p.mechanism, "SCRAM") { // misspelled
		return all[1:]
	}
	return all
}

// mechanismError has the mechanisms of a listener that lacks the requested one.
type mechanismError struct{ offered []string }

func (e *mechanismError) Error() string {
	return "the Kafka listener offers " + cmp.Or(strings.Join(e.offered, ", "), "no SASL mechanism")
}

// Dial implements [client.Dialer].
func (d *kafkaDialer) Dial(ctx context.Context, address string) (net.Conn, error) {
	if len(d.mechanisms) == 0 {
		return d.dialWith(ctx, address, nil)
	}
	conn, err := d.dialWith(ctx, address, d.mechanisms[0])
	other, unsupported := errors.AsType[*mechanismError](err)
	if !unsupported {
		return conn, err
	}
	for _, m := range d.mechanisms {
		if slices.Contains(other.offered, m.Name()) {
			return d.dialWith(ctx, address, m)
		}
	}
	advice := "Check sasl.mechanism in --command-config. On a Kafka listener, an access token is the --password of its user."
	if isProvider(d.mechanisms[0]) {
		advice = tokenListenerAdvice
	}
	return nil, refused(advice, "cannot log in with %s: %v", d.mechanisms[0].Name(), other)
}

func (d *kafkaDialer) dialWith(ctx context.Context, address string, m sasl.Mechanism) (net.Conn, error) {
	conn, err := d.tcp.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now()) })
	if m != nil {
		err = d.logIn(ctx, conn, address, m)
	}
	if err == nil {
		err = d.switchProtocol(conn)
	}
	if !stop() {
		err = context.Cause(ctx)
	}
	if err == nil {
		return conn, nil
	}
	_ = conn.Close()
	if demandsCertificate(err) {
		err = refused("Name a certificate that it trusts in --command-config: ssl.certificate.location and ssl.key.location, or a PEM keystore.",
			"the Kafka listener requires a valid client certificate (%v)", err)
	}
	return nil, err
}

// demandsCertificate recognizes the alert that follows the handshake of TLS 1.3. Of the ports for clients, only Kafka listeners send it.
func demandsCertificate(err error) bool {
	alert, ok := errors.AsType[*net.OpError](err)
	return ok && alert.Op == "remote error"
}

func (d *kafkaDialer) logIn(ctx context.Context, conn net.Conn, address string, m sasl.Mechanism) error {
	handshake := &kmsg.SASLHandshakeResponse{Version: 1}
	if err := d.exchange(conn, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: m.Name()}, handshake); err != nil {
		return err
	}
	if handshake.ErrorCode != 0 {
		return &mechanismError{handshake.SupportedMechanisms}
	}
	session, message, err := m.Authenticate(ctx, address)
	if ended, is := errors.AsType[*providerlogin.EndedError](err); is {
		return refused(ended.Advice(), "%v", ended)
	}
	if err != nil && isProvider(m) {
		return err // the client tries again, since the provider may come back
	}
	for done := false; err == nil && !done; {
		resp := &kmsg.SASLAuthenticateResponse{Version: 1}
		if err := d.exchange(conn, &kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: message}, resp); err != nil {
			return err
		}
		if resp.ErrorCode != 0 && isProvider(m) {
			return tokenRejected(saslReason(resp.ErrorMessage))
		}
		if resp.ErrorCode != 0 {
			return refused("", "log in with %s: invalid user name, password or token", m.Name())
		}
		done, message, err = session.Challenge(resp.SASLAuthBytes)
	}
	if err != nil {
		return refused("", "log in with %s: %v", m.Name(), err)
	}
	return nil
}

func (d *kafkaDialer) switchProtocol(conn net.Conn) error {
	req := &kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: "whippet-cli", ClientSoftwareVersion: client.Version}
	req.UnknownTags.Set(kafka.SwitchTag, nil)
	resp := &kmsg.ApiVersionsResponse{Version: req.Version}
	if err := d.exchange(conn, req, resp); err != nil {
		return err
	}
	err := refused("For an earlier Whippet, use its TCP listener, by default on port 8090. For Apache Kafka, use Kafka's own tools.",
		"this is a Kafka listener, but not one of Whippet 0.4 or later")
	resp.UnknownTags.Each(func(tag uint32, reason []byte) {
		if tag == kafka.SwitchTag && len(reason) == 0 {
			err = nil
		} else if tag == kafka.SwitchTag {
			err = refused(kafkaLoginAdvice, "%s", reason)
		}
	})
	return err
}

// maxLoginResponse bounds what a port of another protocol can make the CLI allocate.
const maxLoginResponse = 64 << 10

// exchange makes a request whose response header has no tagged fields. It reads nothing after the response.
func (d *kafkaDialer) exchange(conn net.Conn, req kmsg.Request, resp kmsg.Response) error {
	if _, err := conn.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID(d.clientID)).AppendRequest(nil, req, 0)); err != nil {
		return err
	}
	var head [8]byte // size and correlation ID
	if _, err := io.ReadFull(conn, head[:]); err != nil {
		return err
	}
	size := binary.BigEndian.Uint32(head[:]) - 4
	if size > maxLoginResponse {
		return errors.New("the response is not in Kafka's protocol")
	}
	body := make([]byte, size)
	if _, err := io.ReadFull(conn, body); err != nil {
		return err
	}
	return resp.ReadFrom(body)
}

// ExplainAnonymous adds advice to a denial that a login may lift.
func (p *Plan) ExplainAnonymous(err error) error {
	if d := p.kafkaListener(); d == nil || len(d.mechanisms) > 0 || p.in.File.hasCertificate || !errors.Is(err, wire.ErrUnauthorized) {
		return err
	}
	return &advisedError{err.Error(), "Without a login, a Kafka listener serves only what Kafka's tools can do with topics, records, groups " +
		"and ACLs,\nas far as its anonymous user may. " + kafkaLoginAdvice}
}
