package kafka

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/whippetmq/whippet/internal/testkit/testport"
)

// accessRules returns the ACLs and quotas that a cluster reports through Kafka's API.
func (c *cluster) accessRules(t *testing.T) (rules []string) {
	all := kadm.NewACLs().AnyResource().ResourcePatternType(kadm.ACLPatternAny).Allow().AllowHosts().Deny().DenyHosts().Operations()
	results, err := c.admin.DescribeACLs(deadline(t), all)
	check(t, err)
	for _, result := range results {
		check(t, result.Err)
		for _, a := range result.Described {
			rules = append(rules, fmt.Sprintf("%+v", a))
		}
	}
	quotas, err := c.admin.DescribeClientQuotas(deadline(t), false, nil)
	check(t, err)
	for _, q := range quotas {
		var parts []string
		for _, part := range q.Entity {
			parts = append(parts, part.String())
		}
		for _, value := range q.Values {
			rules = append(rules, fmt.Sprint(sorted(parts), value))
		}
	}
	return sorted(rules)
}

// TestImport exports ACLs and quotas from Apache Kafka with the commands of the migration guide, and imports them.
func TestImport(t *testing.T) {
	from := startApacheKafkaOn(t, testport.Reserve(t),
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS")
	to := startWhippet(t, 3)
	const subject, ruleCount = `CN=billing,O=Acme\, Inc`, 12 + 6
	_, err := from.admin.CreateACLs(deadline(t), kadm.NewACLs().Allow("User:"+subject).AllowHosts("*").Deny("User:*").DenyHosts("10.0.0.7").
		Topics("shop.").Groups("billing, eu (new)").TransactionalIDs("shop-").ResourcePatternType(kadm.ACLPatternPrefixed).
		Operations(kadm.OpAll, kadm.OpDescribe))
	check(t, err)
	entry := func(key string, entity ...kadm.ClientQuotaEntityComponent) kadm.AlterClientQuotaEntry {
		return kadm.AlterClientQuotaEntry{Entity: entity, Ops: []kadm.AlterClientQuotaOp{{Key: key, Value: 10 << 20}}}
	}
	type part = kadm.ClientQuotaEntityComponent
	user, client := part{Type: "user", Name: new(subject)}, part{Type: "client-id", Name: new("bob's app")}
	_, err = from.admin.AlterClientQuotas(deadline(t), []kadm.AlterClientQuotaEntry{
		entry("producer_byte_rate", user), entry("consumer_byte_rate", client), entry("producer_byte_rate", user, client),
		entry("request_percentage", part{Type: "user"}, part{Type: "client-id"}), entry("controller_mutation_rate", part{Type: "user"}),
		entry("connection_creation_rate", part{Type: "ip", Name: new("10.0.0.7")}),
	})
	check(t, err)

	page, err := os.ReadFile("../../../docs/operations/move-from-kafka.md")
	check(t, err)
	tools := map[string]string{"acls": "AclCommand", "configs": "ConfigCommand"}
	exported := map[string]string{}
	for _, m := range regexp.MustCompile(`(?m)^bin/kafka-(\w+)\.sh \$KAFKA (.*) >>? (\w+)s\.txt$`).FindAllStringSubmatch(string(page), -1) {
		exported[m[3]] += from.tool(t, "", tools[m[1]]+" "+m[2])
	}
	for _, command := range slices.Sorted(maps.Keys(exported)) {
		t.Log(run(t, exported[command], whippet, command, "import", "-", "--connect", "iggy://iggy:iggy@"+to.nodes[1].Addresses().TCP))
	}
	if want, got := from.accessRules(t), to.accessRules(t); len(want) != ruleCount || !slices.Equal(got, want) {
		t.Errorf("Kafka has:\n%s\nWhippet has:\n%s", strings.Join(want, "\n"), strings.Join(got, "\n"))
	}
}
