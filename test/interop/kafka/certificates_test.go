package kafka

import (
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/internal/auth/principal"
	"github.com/whippetmq/whippet/internal/ops/localnode"
	"github.com/whippetmq/whippet/internal/testkit/testca"
	"github.com/whippetmq/whippet/internal/testkit/testport"
)

// randomSubject has one to four names, some with two attributes. It leaves out what Java's releases decode differently: BMPString, and
// letters beyond ASCII in other types than UTF8String.
func randomSubject(r *rand.Rand) (names pkix.RDNSequence) {
	types := []asn1.ObjectIdentifier{
		{2, 5, 4, 3}, {2, 5, 4, 3}, {2, 5, 4, 3}, {2, 5, 4, 4}, {2, 5, 4, 5}, {2, 5, 4, 6}, {2, 5, 4, 7}, {2, 5, 4, 8}, {2, 5, 4, 9},
		{2, 5, 4, 10}, {2, 5, 4, 11}, {2, 5, 4, 11}, {2, 5, 4, 17}, {0, 9, 2342, 19200300, 100, 1, 1}, {0, 9, 2342, 19200300, 100, 1, 25},
		{1, 2, 840, 113549, 1, 9, 1},
	}
	tags := []int{asn1.TagUTF8String, asn1.TagUTF8String, asn1.TagPrintableString, asn1.TagIA5String, asn1.TagT61String, asn1.TagNumericString}
	for range 1 + r.IntN(4) {
		var name pkix.RelativeDistinguishedNameSET
		for range 1 + r.IntN(6)/5 {
			tag, letters := tags[r.IntN(len(tags))], []rune("abcXYZ019  ,=+<>#;\"\\/$@.\t\x00")
			if tag == asn1.TagUTF8String {
				letters = append(letters, 'é', 'Ж', '名', '😀')
			}
			var text []rune
			for range r.IntN(8) {
				text = append(text, letters[r.IntN(len(letters))])
			}
			value := asn1.RawValue{Tag: tag, Bytes: []byte(string(text))}
			name = append(name, pkix.AttributeTypeAndValue{Type: types[r.IntN(len(types))], Value: value})
		}
		names = append(names, name)
	}
	return names
}

func TestPrincipalsEqualKafkas(t *testing.T) {
	rules := []string{
		`DEFAULT`, `RULE:^CN=(.*?),OU=.*$/$1/`, `RULE:^CN=(.*?),(.*)$/$1@$2/L`, `RULE:^.*[Cc][Nn]=([a-zA-Z0-9.]*).*$/$1/U`, `RULE:CN=([^,]*)/$1/`,
		`RULE:.*/a/`, `RULE:(.*)/<$1>/`, `RULE:CN=(.*?)/$1:/`, `RULE:(\w+)=(.*?),(.*?)/$2$1/`, `RULE:^(.*)\/(.*)$/$2\/\$$1/`,
		`RULE:^(?<key>\w+)=(a)?.*$/${key}$2$12$7$0/`, `RULE:^OU=.*|CN=.*$//`,
	}
	r := rand.New(rand.NewPCG(1, 2))
	var input, want []string
	for range 5000 {
		der, err := asn1.Marshal(randomSubject(r))
		check(t, err)
		text := rules[r.IntN(len(rules))] + ", " + rules[r.IntN(len(rules))]
		parsed, err := principal.ParseRules(text)
		check(t, err)
		subject, err := principal.Subject(der)
		check(t, err)
		mapped := "-"
		if name, matched := parsed.Map(subject); matched {
			mapped = fmt.Sprintf("%x", name)
		}
		input, want = append(input, fmt.Sprintf("%x\t%s", der, text)), append(want, fmt.Sprintf("%x %s", subject, mapped))
	}
	got := strings.Split(run(t, strings.Join(input, "\n"), ownJava(t, "kafka", "Principals")...), "\n")
	for i := range want {
		if got[i] != want[i] {
			t.Fatalf("%s\nJava:    %s\nWhippet: %s", input[i], got[i], want[i])
		}
	}
}

// Each client has a certificate of its own, and an ACL for the name that Kafka would give it.
func TestClientCertificates(t *testing.T) {
	ca, address := testca.New(t, "ca"), testport.Reserve(t)
	own := ca.Issue(pkix.Name{CommonName: "node"})
	executable, err := filepath.Abs(whippet)
	check(t, err)
	node, err := localnode.Start(deadline(t), localnode.Config{
		Executable: executable, Dir: t.ArtifactDir(), Name: "node", Address: "127.0.0.1:0", HTTP: "127.0.0.1:0",
		Settings: fmt.Sprintf(`quic.enabled = false
websocket.enabled = false
kafka.address = "127.0.0.1:0"
kafka.anonymous_user = "iggy"
kafka.tls = { cert_file = %q, key_file = %q, client_auth = "required", client_ca_file = %q }
kafka.listeners = [{ name = "mutual", address = %q, tls = true, mechanisms = [], principal_rules = 'RULE:^CN=(.*),OU=apps$/$1/L,DEFAULT' }]
`, own.CertFile, own.KeyFile, ca.CertFile, address),
	})
	check(t, err)
	t.Cleanup(func() { check(t, node.Stop()) })
	c := connect(t, node.Addresses().Kafka, node)
	prepare := func(t *testing.T, topic, user string) {
		c.createTopic(t, topic, 1)
		allowWrites(t, c, topic, user)
	}

	t.Run("java", func(t *testing.T) {
		prepare(t, "java", `2.5.4.5=#130137,CN=java,O=Acme\, Inc`)
		certificate := ca.Issue(pkix.Name{CommonName: "java", Organization: []string{"Acme, Inc"}, SerialNumber: "7"})
		settings := writeFile(t, "client.properties", "security.protocol=SSL", "ssl.truststore.type=PEM", "ssl.keystore.type=PEM",
			"ssl.truststore.location="+ca.CertFile, "ssl.keystore.location="+writeKeystore(t, certificate))
		(&cluster{brokers: address}).tool(t, "sent\n", "ConsoleProducer --sync --topic java --command-config "+settings)
		check(t, sameSet(values(c.records(t, "java")), []string{"sent"}))
	})
	t.Run("librdkafka", func(t *testing.T) {
		prepare(t, "kcat", "kcat")
		certificate := ca.Issue(pkix.Name{CommonName: "KCat", OrganizationalUnit: []string{"apps"}})
		run(t, "sent\n", "kcat", "-b", address, "-P", "-t", "kcat", "-X", "security.protocol=SSL", "-X", "ssl.ca.location="+ca.CertFile,
			"-X", "ssl.certificate.location="+certificate.CertFile, "-X", "ssl.key.location="+certificate.KeyFile)
		check(t, sameSet(values(c.records(t, "kcat")), []string{"sent"}))
	})
	t.Run("franz-go", func(t *testing.T) {
		prepare(t, "franz", "CN=franz")
		producer, err := (&cluster{brokers: address}).newClient(kgo.DialTLSConfig(ca.Client(ca.Issue(pkix.Name{CommonName: "franz"}))))
		check(t, err)
		defer producer.Close()
		check(t, producer.ProduceSync(deadline(t), &kgo.Record{Topic: "franz"}).FirstErr())
		if err := producer.ProduceSync(deadline(t), &kgo.Record{Topic: "java"}).FirstErr(); !errors.Is(err, kerr.TopicAuthorizationFailed) {
			t.Errorf("another user's topic: %v", err)
		}
	})
}

// writeKeystore returns a PEM keystore for Java.
func writeKeystore(t *testing.T, certificate *testca.Certificate) string {
	return writeFile(t, "keystore.pem", readFile(t, certificate.KeyFile), readFile(t, certificate.CertFile))
}

func allowWrites(t *testing.T, c *cluster, topic, user string) {
	t.Helper()
	results, err := c.admin.CreateACLs(deadline(t), kadm.NewACLs().Allow("User:"+user).Topics(topic).
		ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpWrite))
	check(t, err)
	check(t, results[0].Err)
}
