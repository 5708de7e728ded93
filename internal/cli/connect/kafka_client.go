package cli

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/wire"
)

const kafkaListenerAdvice = "A group is joined through a Kafka listener. Name it with --brokers, or pass an application's settings " +
	"with --command-config."

// openKafkaClient returns a Kafka client with the user and the TLS settings of the open connection. The caller closes it.
func (inv *invocation) openKafkaClient(more ...kgo.Opt) (*kgo.Client, error) {
	info, err := inv.conn.ClusterInfo(inv.ctx, wire.GetClusterInfo{})
	if err != nil {
		return nil, failed(needsKafkaNames(err), "find the Kafka listeners")
	}
	var seeds []string
	for _, n := range info.Nodes {
		if address := n.KafkaAddress(); address != "" {
			seeds = append(seeds, address)
		}
	}
	if len(seeds) == 0 {
		return nil, &advisedError{"the cluster's main Kafka listener is off", kafkaListenerAdvice}
	}
	if i := slices.IndexFunc(seeds, isLoopbackAddress); i >= 0 && !inv.mayLogInOnLoopback() {
		problem := fmt.Sprintf("the cluster's Kafka listener is %s, which on this machine may be another server", seeds[i])
		return nil, &advisedError{problem, kafkaListenerAdvice + "\nWith --connect, put its address in the connection string."}
	}
	options, err := inv.kafkaLogin()
	if err != nil {
		return nil, err
	}
	options = append(options, kgo.SeedBrokers(seeds...))
	if err := inv.checkKafkaCluster(options, info.ID); err != nil {
		problem := failed(err, "use the Kafka listener %s", strings.Join(seeds, ", "))
		return nil, cmp.Or[error](inv.ctx.Err(), &advisedError{problem.Error(), kafkaListenerAdvice})
	}
	return kgo.NewClient(append(options, more...)...)
}

func isLoopbackAddress(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	return config.Node{Host: host}.Loopback()
}

// mayLogInOnLoopback reports whether the credentials may go to a loopback address that the cluster advertises. A remote node advertises
// one by default, a tunnel makes it look local, and a listener tells its cluster only after the login.
func (inv *invocation) mayLogInOnLoopback() bool {
	o := inv.dialed
	switch {
	case inv.kafkaListener() != nil: // the user has chosen a listener, whose clients all follow its addresses
	case o.TLS != nil && !o.TLS.InsecureSkipVerify:
	case o.Password == upPassword: // which is public
	default:
		node, err := readContainerNode(inv.Getenv)
		return err == nil && slices.Equal(o.Addresses, []string{node.TCP})
	}
	return true
}

func (inv *invocation) kafkaLogin() ([]kgo.Opt, error) {
	o := inv.dialed
	dial := func(ctx context.Context, _, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, o.RequestTimeout)
		defer cancel()
		return (&client.TCPDialer{TLS: o.TLS}).Dial(ctx, address)
	}
	login := inv.kafkaListener()
	if login == nil {
		user, err := inv.userName() // an access token is its user's password
		if err != nil {
			return nil, err
		}
		credentials := client.Options{Username: user, Password: cmp.Or(o.Token, o.Password)}
		login = &kafkaDialer{clientID: o.Name, mechanisms: inv.properties.mechanismsFor(&credentials)}
	}
	return []kgo.Opt{kgo.ClientID(login.clientID), kgo.SASL(login.mechanisms...), kgo.Dialer(dial), kgo.DisableClientMetrics()}, nil
}

// checkKafkaCluster fails unless the options lead to the cluster with this ID. Behind a tunnel or a port mapping, an advertised address
// may belong to another one.
func (inv *invocation) checkKafkaCluster(options []kgo.Opt, id string) error {
	probe, err := kgo.NewClient(append([]kgo.Opt{kgo.RequestRetries(2)}, options...)...)
	if err != nil {
		return err
	}
	defer probe.Close()
	ctx, cancel := context.WithTimeout(inv.ctx, inv.dialed.RequestTimeout)
	defer cancel()
	reply, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(ctx, probe)
	if err == nil && (reply.ClusterID == nil || *reply.ClusterID != id) {
		return fmt.Errorf("it does not belong to the cluster %s", id)
	}
	return err
}
