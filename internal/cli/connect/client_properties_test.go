package connect

import (
	"encoding/pem"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestClientProperties(t *testing.T) {
	t.Parallel()
	const jaas = "sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required "
	for text, want := range map[string]string{
		jaas + "\\\r\n  username=\"a\" \\\r\n  password=\"p; username=\\\\\"x\";\r\n":              `a:p; username="x`,
		jaas + "username='a' password=hunter2;\nacks=all":                                          "a:hunter2",
		"sasl.username = a\nsasl.password = p\\n#\nsecurity.protocol=sasl_ssl\nssl.ca.location=ca": `a:p\n# tls=ca`,
		"security.protocol=SSL\nssl.truststore.type=pem\nssl.truststore.location=C:\\\\ca":         `: tls=C:\ca`,
		"security.protocol=SSL\nssl.truststore.location=ca.jks":                                    "keytool -list -rfc -keystore ca.jks",
		"security.protocol=SSL\nssl.truststore.certificates=x":                                     "no certificate",
		"security.protocol=SASL_SSL # production":                                                  "security.protocol must be",
		"sasl.mechanism=OAUTHBEARER":                                                               "cannot log in with OAUTHBEARER",
		jaas + "username=\"a\"\n password=\"hunter2\";":                                            `end this one with \`,
		jaas + "username=“a” password=“hunter2”;":                                                  "typographic",
		jaas + `username="a" password="${file:/s:hunter2}";`:                                       "does not expand",
		"security.protocol=PLAINTEXT\nclient.id=" + strings.Repeat("x", 1<<15):                     "client.id has 32768 bytes",
		"sasl.password=hunter2":                                                                    "must both be set",
		"[kafka]\nuser = 'a'":                                                                      "sets none of",
	} {
		p, err := parseClientProperties([]byte(text))
		got := p.username + ":" + p.password
		if p.tls != nil {
			got += " tls=" + p.tls.CAFile
		}
		if err == nil && got != want || err != nil && (!strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2")) {
			t.Errorf("%q: %q, %v; want %q", text, got, err, want)
		}
	}
	s := httptest.NewTLSServer(nil) // only for its certificate
	s.Close()
	inline := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw}))
	inline = strings.ReplaceAll(inline, "\n", " \\\n ")
	p, err := parseClientProperties([]byte("security.protocol=SSL\nssl.truststore.certificates=" + inline + "\n"))
	if err != nil || p.tls.Config == nil {
		t.Errorf("an inline certificate: %v", err)
	}
}
