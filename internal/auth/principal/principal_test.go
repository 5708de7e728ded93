package principal

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/testca"
)

// The tests in test/interop/kafka compare random subjects and rules with Java's results.

func TestSubject(t *testing.T) {
	of := func(tag int, text string, oid ...int) attribute {
		return attribute{oid, asn1.RawValue{Tag: tag, Bytes: []byte(text)}}
	}
	cn := func(text string) attribute { return of(asn1.TagUTF8String, text, 2, 5, 4, 3) }
	dc := func(text string) attribute { return of(asn1.TagIA5String, text, 0, 9, 2342, 19200300, 100, 1, 25) }
	for want, names := range map[string][]attributeSET{
		`2.5.4.5=#130137,UID=u1,CN=billing,O=Acme\, Inc,DC=example,DC=com`: {
			{dc("com")}, {dc("example")}, {of(asn1.TagUTF8String, "Acme, Inc", 2, 5, 4, 10)}, {cn("billing")},
			{of(asn1.TagUTF8String, "u1", 0, 9, 2342, 19200300, 100, 1, 1)}, {of(asn1.TagPrintableString, "7", 2, 5, 4, 5)},
		},
		`1.2.840.113549.1.9.1=#1603614062`: {{of(asn1.TagIA5String, "a@b", 1, 2, 840, 113549, 1, 9, 1)}},
		`CN=a+DC=b`:                        {{cn("a"), dc("b")}},
		`CN=\ \ a \=\#\+\<\>\;\"\\\00é\ `:  {{cn("  a =#+<>;\"\\\x00é ")}},
		`CN=#120131`:                       {{of(asn1.TagNumericString, "1", 2, 5, 4, 3)}},
		`CN=#0c01ff`:                       {{cn("\xff")}},
		`CN=aé`:                            {{of(asn1.TagBMPString, "\x00a\x00\xe9", 2, 5, 4, 3)}},
		`CN=#1e02d800`:                     {{of(asn1.TagBMPString, "\xd8\x00", 2, 5, 4, 3)}},
		`CN=é`:                             {{of(asn1.TagT61String, "\xe9", 2, 5, 4, 3)}},
		``:                                 {},
	} {
		der, err := asn1.Marshal(names)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := Subject(der); got != want || err != nil {
			t.Errorf("got %s, %v, want %s", got, err, want)
		}
		if _, err := Subject(der[:len(der)-1]); err == nil {
			t.Errorf("%s: a truncated subject was accepted", want)
		}
	}
}

func TestRules(t *testing.T) {
	const subject, unmatched = "CN=Billing,OU=Services,O=a/b", "no match"
	for rules, want := range map[string]string{
		"DEFAULT":                                          subject,
		"RULE:^CN=(.*?),OU=Services.*$/$1/":                "Billing",
		"RULE:^CN=(.*?),OU=(.*?),O=.*$/$1@$2/L":            "billing@services",
		"RULE:^OU=.*$/x/ ,\n RULE:CN=(\\w+),.*/$1_/U,,":    "BILLING_",
		"RULE:CN=Billing/x/":                               unmatched,
		"RULE:CN=x|CN=Billing/x/,DEFAULT":                  subject,
		`RULE:^.*O=(a\/b)$/\/$1\$/`:                        "/a/b$",
		`RULE:^CN=(?<name>\w+),.*$/${name}$12$2/`:          "BillingBilling2$2",
		`RULE:^CN=([^,]*),OU=(.*?)/$1:/`:                   "Billing:Services,O=a/b", // the second search ends early
		`RULE:.*/a/`:                                       "aa",
		`RULE:^CN=[A-Z][a-z]{1,9}\[?,(?i)ou=[^\]\[]*$/$0/`: subject,
	} {
		parsed, err := ParseRules(rules)
		if err != nil {
			t.Errorf("%s: %v", rules, err)
			continue
		}
		if got, matched := parsed.Map(subject); matched != (want != unmatched) || matched && got != want {
			t.Errorf("%s: got %q, %v, want %q", rules, got, matched, want)
		}
	}
}

func TestInvalidRules(t *testing.T) {
	for rules, want := range map[string]string{
		" , ":                      "no rule",
		"default":                  "rule 1: it is neither",
		"DEFAULT,RULE:a/b":         "rule 2: it is neither",
		`RULE:a/b\`:                "neither",
		"RULE:a/b/X":               `unexpected "X"`,
		"DEFAULT DEFAULT":          "unexpected",
		"RULE:(?!CN=root).*/x/":    "RE2",
		`RULE:(a)\1/x/`:            "RE2",
		"RULE:a++/x/":              "RE2",
		"RULE:[a-z&&[^r]]+/x/":     "character class",
		"RULE:a)(b/x/":             "RE2",
		"RULE:(a)/$x/":             "without a group",
		"RULE:(?<a>a)/${unknown}/": "no group ${unknown}",
	} {
		if _, err := ParseRules(rules); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", rules, err, want)
		}
	}
}

func TestVerify(t *testing.T) {
	ca, name := testca.New(t, "root"), pkix.Name{CommonName: "app"}
	intermediate := ca.Issue(pkix.Name{CommonName: "intermediate"}, testca.AsCA)
	leaf, deep := ca.Issue(name).Leaf, intermediate.Issue(name).Leaf
	forServers := ca.Issue(name, func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth} }).Leaf
	for _, c := range []struct {
		chain []*x509.Certificate
		after time.Duration
		want  string
	}{
		{[]*x509.Certificate{leaf}, 0, ""},
		{[]*x509.Certificate{deep, intermediate.Leaf}, 0, ""},
		{[]*x509.Certificate{deep}, 0, "untrusted"},
		{[]*x509.Certificate{leaf}, 48 * time.Hour, "expired at"},
		{[]*x509.Certificate{leaf}, -48 * time.Hour, "not valid before"},
		{[]*x509.Certificate{forServers}, 0, "key usage"},
		{nil, 0, "missing"},
	} {
		err := Verify(c.chain, ca.Pool(), time.Now().Add(c.after))
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want %q", err, c.want)
		}
	}
}
