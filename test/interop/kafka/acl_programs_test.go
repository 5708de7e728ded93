package kafka

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/ops/localnode"
	"github.com/whippetmq/whippet/wire"
)

const tenantPassword = "tenant-password"

// createTenant creates a user without permissions, and returns the properties with which a Java client logs in as that user.
func (c *cluster) createTenant(t *testing.T, name string) []string {
	t.Helper()
	root, err := client.New(client.Options{
		Addresses: []string{c.nodes[0].Address()}, Username: localnode.Username, Password: localnode.Password,
	})
	check(t, err)
	defer root.Close()
	check(t, root.Connect(deadline(t)))
	_, err = root.CreateUser(deadline(t), wire.CreateUser{Username: name, Password: tenantPassword, Status: wire.UserActive})
	check(t, err)
	return []string{
		"security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN",
		fmt.Sprintf("sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username=%q password=%q;",
			name, tenantPassword),
	}
}

// allow lets a user perform operations on the resources of an ACL from all hosts.
func (c *cluster) allow(t *testing.T, user string, resources *kadm.ACLBuilder, pattern kadm.ACLPattern, ops ...kadm.ACLOperation) {
	t.Helper()
	resources.ResourcePatternType(pattern).Allow("User:" + user).AllowHosts("*").Operations(ops...)
	results, err := c.admin.CreateACLs(deadline(t), resources)
	for _, r := range results {
		err = errors.Join(err, r.Err)
	}
	check(t, err)
}

func TestACLTool(t *testing.T) {
	c := startWhippet(t, 3)
	login := writeFile(t, "alice.properties", c.createTenant(t, "alice")...)
	c.createTopic(t, "shop.orders", 1)
	const add = "AclCommand --add --allow-principal User:alice "
	c.tool(t, "", add+"--producer --consumer --topic shop. --group shop. --resource-pattern-type prefixed")
	c.tool(t, "first", "ConsoleProducer --topic shop.orders --command-config "+login)
	consume := "consumer.ConsoleConsumer --topic shop.orders --from-beginning --max-messages 1 --command-config " + login
	expect(t, c.tool(t, "", consume+" --group shop.billing"), `^first\n`)

	c.tool(t, "", "AclCommand --add --deny-principal User:alice --deny-host 127.0.0.1 --operation Write --topic shop.orders")
	send := func() error {
		_, err := try(deadline(t), "second", "kcat", "-b", c.brokers, "-P", "-t", "shop.orders", "-X", "security.protocol=SASL_PLAINTEXT",
			"-X", "sasl.mechanism=PLAIN", "-X", "sasl.username=alice", "-X", "sasl.password="+tenantPassword)
		return err
	}
	expect(t, fmt.Sprint(send()), `Topic authorization failed`)
	expect(t, c.tool(t, "", "AclCommand --list --topic shop.orders --resource-pattern-type match"),
		`name=shop\., patternType=PREFIXED`, `principal=User:alice, host=\*, operation=READ, permissionType=ALLOW`,
		`principal=User:alice, host=127.0.0.1, operation=WRITE, permissionType=DENY`)
	_, err := try(deadline(t), "",
		java(t, "kafka", "org.apache.kafka.tools.AclCommand", "--list", "--bootstrap-server", c.brokers, "--command-config", login)...)
	expect(t, fmt.Sprint(err), `ClusterAuthorizationException`)

	c.tool(t, "", "AclCommand --remove --force --topic shop.orders")
	check(t, send())
	check(t, sameSet(values(c.records(t, "shop.orders")), []string{"first", "second"}))
}

// The ACLs are those of the Streams manual, with the transactional ids for exactly-once processing.
func TestStreamsWithACLs(t *testing.T) {
	c := startWhippet(t, 3)
	w := newWordCount(t, c)
	login := c.createTenant(t, "counter")
	c.allow(t, "counter", kadm.NewACLs().Topics("lines"), kadm.ACLPatternLiteral, kadm.OpRead)
	c.allow(t, "counter", kadm.NewACLs().Topics("counts"), kadm.ACLPatternLiteral, kadm.OpWrite)
	c.allow(t, "counter", kadm.NewACLs().Topics("wordcount").Groups("wordcount"), kadm.ACLPatternPrefixed, kadm.OpAll)
	c.allow(t, "counter", kadm.NewACLs().TransactionalIDs("wordcount"), kadm.ACLPatternPrefixed, kadm.OpWrite, kadm.OpDescribe)
	w.start(t, "streams", append(login, "processing.guarantee=exactly_once_v2")...)
	w.count(t, "to be or not to be", "that is the question")
	if log := readLog(t, "streams"); strings.Contains(log, "AuthorizationException") {
		t.Errorf("Streams was denied a request:\n%s", tail(log))
	}
}

// The ACLs are those that the Connect manual lists for a worker and its connectors, with exactly-once source support.
func TestConnectWithACLs(t *testing.T) {
	c := startWhippet(t, 3)
	c.createTopic(t, "file", 1)
	settings := append(c.createTenant(t, "worker"), "exactly.once.source.support=enabled")
	for _, line := range c.createTenant(t, "connectors") {
		settings = append(settings, "producer."+line, "consumer."+line, "admin."+line)
	}
	const literal = kadm.ACLPatternLiteral
	c.allow(t, "worker", kadm.NewACLs().Topics("connect-configs", "connect-offsets", "connect-status"), literal,
		kadm.OpRead, kadm.OpWrite, kadm.OpCreate)
	c.allow(t, "worker", kadm.NewACLs().Groups("connect"), literal, kadm.OpRead)
	c.allow(t, "worker", kadm.NewACLs().TransactionalIDs("connect-cluster-connect"), literal, kadm.OpWrite, kadm.OpDescribe)
	c.allow(t, "connectors", kadm.NewACLs().Topics("file", "connect-offsets"), literal, kadm.OpRead, kadm.OpWrite)
	c.allow(t, "connectors", kadm.NewACLs().Groups("connect-sink"), literal, kadm.OpRead)
	c.allow(t, "connectors", kadm.NewACLs().TransactionalIDs("connect-source-0"), literal, kadm.OpWrite, kadm.OpDescribe)
	w := c.startWorker(t, "mirror", "worker", append(settings, stringConverters...)...)
	p := c.startFilePipeline(t, w)
	p.appendLines(t)
	p.awaitSink(t)
	check(t, sameSet(c.committedValues(t, "file"), p.lines))
}
