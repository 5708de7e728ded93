package cli

import (
	"bytes"
	_ "embed"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/testkit/testrace"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/whippettest"
)

// The output of the scripts of Apache Kafka 4.4.0.
var (
	//go:embed testdata/kafka-acls.txt
	kafkaACLs string
	//go:embed testdata/kafka-quotas.txt
	kafkaQuotas string
)

// importer runs commands against a node of its own.
type importer struct {
	*testing.T
	connect string
	dialer  client.Dialer
}

func newImporter(t *testing.T) importer {
	return importer{t, whippettest.Start(t).ConnectionString(), nil}
}

// run checks the exit code and that the output has each of the texts, and returns the output.
func (i importer) run(command, stdin string, code int, texts ...string) string {
	i.Helper()
	var out bytes.Buffer
	got := Run(i.Context(), Process{
		Name: "whippet", Args: append(strings.Fields(command), "--connect", i.connect, "--timeout", "5m"), Stdin: strings.NewReader(stdin),
		Stdout: &out, Stderr: &out, Getenv: func(string) string { return "" }, Dialer: i.dialer,
	})
	for _, text := range append(texts, "") {
		if got != code || !strings.Contains(out.String(), text) {
			i.Fatalf("%s: exit code %d, want %d and %q in:\n%.2000s", command, got, code, text, &out)
		}
	}
	return out.String()
}

// asPowerShell returns text as a redirection in Windows PowerShell writes it.
func asPowerShell(text string) string {
	var b []byte
	for _, unit := range utf16.Encode([]rune("\uFEFF" + strings.ReplaceAll(text, "\n", "\r\n"))) {
		b = append(b, byte(unit), byte(unit>>8))
	}
	return string(b)
}

func savedByPowerShell(t *testing.T, text string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "export.txt")
	if err := os.WriteFile(name, []byte(asPowerShell(text)), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func TestImportFromKafka(t *testing.T) {
	t.Parallel()
	i := newImporter(t)
	i.run("acl import - --dry-run", kafkaACLs, exitOK, "Would add 9 ACLs\n")
	i.run("acl import testdata/kafka-acls.txt", "", exitOK, "Added 9 ACLs\n", "the ACL in line 19 has no effect")
	repeated := "ACLs for principal `User:shop`\n" + kafkaACLs + kafkaACLs
	i.run("acl import -", "\uFEFF"+strings.ReplaceAll(repeated, "\n", "\r\n"), exitOK, "Added 0 ACLs (9 already existed)")
	i.run("acl import "+savedByPowerShell(t, repeated), "", exitOK, "Added 0 ACLs (9 already existed)")
	if got := i.run("acl list -l list", "", exitOK); got != `TOPIC|LITERAL|*|User:monitor|2001:db8:0:0:0:0:0:1|DESCRIBE|ALLOW
TOPIC|LITERAL|orders|User:*|10.0.0.7|ALL|DENY
TOPIC|LITERAL|orders|User:CN=billing,OU=Finance,O=Acme\, Inc,C=US|*|READ|ALLOW
TOPIC|LITERAL|orders|User:shop|*|WRITE|ALLOW
TOPIC|PREFIXED|shop.|User:shop|*|DESCRIBE_CONFIGS|ALLOW
GROUP|LITERAL|billing, eu (new)|User:CN=billing,OU=Finance,O=Acme\, Inc,C=US|*|READ|ALLOW
CLUSTER|LITERAL|kafka-cluster|User:shop|*|IDEMPOTENT_WRITE|ALLOW
TRANSACTIONAL_ID|PREFIXED|shop-|User:shop|*|WRITE|ALLOW
DELEGATION_TOKEN|LITERAL|*|Group:ops|*|DESCRIBE|ALLOW
` {
		t.Errorf("imported ACLs:\n%s", got)
	}
	i.run("acl check monitor describe topic:any --host 2001:db8::1", "", exitOK, "Allowed")

	i.run("quota import - --dry-run", kafkaQuotas, exitOK, "Would set 11 quotas")
	i.run("quota list --json", "", exitOK, "[]\n")
	i.run("quota import "+savedByPowerShell(t, kafkaQuotas+kafkaQuotas), "", exitOK, "Set 11 quotas",
		`the SCRAM password of "shop" (line 4)`)
	if got := i.run("quota list -l list", "", exitOK); got != `-|<default>|-|controller_mutation_rate|5
-|bob's app|-|consumer_byte_rate|2048
<default>|-|-|producer_byte_rate|1024
<default>|<default>|-|producer_byte_rate|512
CN=billing,OU=Finance,O=Acme\, Inc,C=US|-|-|consumer_byte_rate|1048576
shop|-|-|producer_byte_rate|10485760
shop|-|-|request_percentage|12.5
shop|<default>|-|producer_byte_rate|8192
shop|web|-|producer_byte_rate|4096
-|-|<default>|connection_creation_rate|100
-|-|10.0.0.7|connection_creation_rate|10
` {
		t.Errorf("imported quotas:\n%s", got)
	}
}

const (
	aclHeading = "Current ACLs for resource `ResourcePattern(resourceType=TOPIC, name=t, patternType=LITERAL)`:\n"
	aclEntry   = "\t(principal=User:u, host=*, operation=READ, permissionType=ALLOW)\n"
)

func TestMalformedImportNamesItsLineAndChangesNothing(t *testing.T) {
	testrace.SkipSequential(t)
	t.Parallel()
	const (
		acls   = aclHeading + aclEntry
		quotas = "\nQuota configs for user-principal 'u' are producer_byte_rate=1.0\n"
	)
	i := newImporter(t)
	for _, c := range []struct{ command, input, want string }{
		{"acl", "", "no ACLs found"},
		{"acl", aclEntry, "line 1: an ACL must follow"},
		{"acl", quotas, "line 2: expected a resource or an ACL"},
		{"acl", acls + aclEntry[:30], "line 3: expected a resource or an ACL"},
		{"acl", acls + aclHeading, "line 3: the resource has no ACL"},
		{"acl", aclHeading + acls, "line 2: expected an ACL of the resource in line 1"},
		{"acl", acls + strings.Replace(acls, "TOPIC", "QUEUE", 1), `line 3: unknown resource type "QUEUE"`},
		{"acl", acls + strings.Replace(acls, "LITERAL", "MATCH", 1), "line 3: an ACL cannot have the pattern type MATCH"},
		{"acl", acls + strings.Replace(acls, "name=t", "name=two\nlines", 1), "line 3: expected"},
		{"acl", acls + strings.Replace(aclEntry, "READ", "REED", 1), `line 3: unknown operation "REED"`},
		{"acl", acls + strings.Replace(aclEntry, "ALLOW", "ANY", 1), "line 3: an ACL cannot have the permission ANY"},
		{"acl", acls + strings.Replace(aclEntry, "User:", "", 1), `line 3: principal "u" has no type`},
		{"acl", acls + strings.Replace(aclEntry, ":u", ":\xff", 1), "line 3: not UTF-8"},
		{"acl", acls + strings.Repeat("x", 1<<17), "line 3: longer than"},
		{"quota", "# none\n", "no quotas found"},
		{"quota", quotas + acls, "line 3: expected quotas"},
		{"quota", quotas + "Quota configs for topic 't' are producer_byte_rate=1.0", "line 3: expected a user-principal"},
		{"quota", quotas + "Quota configs for user-principal 'a', client-id 'b', client-id 'c' are request_percentage=1", "line 3: expected a"},
		{"quota", quotas + "Quota configs for ip 'db' are connection_creation_rate=1.0", `line 3: "db" is not an IP address`},
		{"quota", quotas + "Quota configs for the default ip are producer_byte_rate=1.0", "line 3: producer_byte_rate applies to a user"},
		{"quota", quotas + "Quota configs for client-id 'c' are speed=1.0", `line 3: unknown quota "speed"`},
		{"quota", quotas + "Quota configs for client-id 'c' are request_percentage=", "line 3: request_percentage must be a number"},
		{"quota", quotas + "Quota configs for client-id 'c' are request_percentage=NaN", "line 3: request_percentage must be a positive"},
		{"quota", quotas + strings.Replace(quotas, "1.0", "2.0", 1), `line 4: producer_byte_rate of user="u" has another value in line 2`},
	} {
		i.run(c.command+" import -", c.input, exitError, "standard input: "+c.want, "nothing was imported")
		i.run(c.command+" list --json", "", exitOK, "[]\n")
	}
}

func TestImportOfTheMostACLs(t *testing.T) {
	if testing.Short() {
		t.Skip("slow under the race detector, and sequential")
	}
	t.Parallel()
	var file strings.Builder
	for n := range acl.MaxBindings {
		if n%10 == 0 {
			file.WriteString(strings.Replace(aclHeading, "name=t", fmt.Sprint("name=topic-", n/10), 1))
		}
		file.WriteString(strings.Replace(aclEntry, ":u", fmt.Sprint(":user-", n%10), 1))
	}
	virtualtime.Test(t, func(t *testing.T) { // on a busy machine, the commit can exceed the node's deadline
		c := whippettest.StartCluster(t, 1)
		i := importer{t, c.ConnectionString(), c}
		i.run("acl import -", file.String(), exitOK, "Added 100000 ACLs\n")
		i.run("acl import -", aclHeading+aclEntry, exitError, "at most 100000 ACLs")
		rows := map[string]bool{}
		list := i.run("acl list -l list", "", exitOK)
		for row := range strings.Lines(list) {
			rows[row] = true
		}
		if lines := strings.Count(list, "\n"); len(rows) != acl.MaxBindings || lines != acl.MaxBindings {
			t.Errorf("the list has %d rows, of which %d differ", lines, len(rows))
		}
		i.run("acl check user-9 read topic:topic-9999", "", exitOK, "Allowed: ACL")
	})
}
