package http_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/server"
)

// Most bodies and their outcomes are from the golden data of Iggy's SDK.
func TestFlatUpdates(t *testing.T) {
	t.Parallel()
	root := startAsRoot(t)
	const stream, topic = "PUT /streams/0", "PUT /streams/0/topics/0"
	root.want(200, "POST /streams", `{"name":"s"}`)
	root.want(200, "POST /streams/0/topics", `{"name":"t","partitions_count":1,"options":{"compression_algorithm":"gzip"}}`)
	option := func(key string) string {
		return fmt.Sprint(root.want(200, "GET /streams/s/topics/t", "").at("options", key))
	}
	expect := func(key, want string) {
		t.Helper()
		if got := option(key); got != want {
			t.Errorf("%s is %s, want %s", key, got, want)
		}
	}
	root.want(204, topic, `{"max_topic_size":"9007199254740993"}`)
	root.want(204, topic, `{"name":null,"max_topic_size":null,"message_expiry":"1 day"}`)
	expect("max_topic_size", "map[explicit:true kind:uint64 value:9007199254740993]")
	expect("message_expiry", "map[explicit:true kind:uint64 value:86400000000]")
	root.want(204, topic, `{"message_expiry":604800000000,"reset":["max_topic_size"]}`)
	expect("max_topic_size", "map[explicit:false kind:uint64 value:18446744073709551615]")
	expect("compression_algorithm", "map[explicit:true kind:string value:gzip]")
	expect("replication_factor", "map[explicit:false kind:uint32 value:1]")

	root.refused(400, 3, "invalid_command", topic, `{"max_topic_size":null}`)
	root.refused(400, 3, "invalid_command", topic, `{"message_expiry":0}`)
	root.refused(400, 3, "invalid_command", topic, `{"message_expiry":"1 day","reset":["message_expiry"]}`)
	root.refused(400, 4041, "unsupported_option_key", topic, `{"retention":"1 day"}`)
	root.refused(400, 4103, "option_not_updatable", topic, `{"segment_size":true}`)
	root.refused(400, 4104, "option_not_resettable", stream, `{"reset":["name"]}`)
	root.refused(400, 4105, "read_only_option", stream, `{"encryption_key_source":1}`)
	root.refused(400, 4108, "cannot_modify_root_user", "PUT /users/0", `{"status":"inactive","reset":[]}`)
	root.refused(404, 2010, "topic_id_not_found", "PUT /streams/0/topics/7", `{"message_expiry":1}`)
	if a := root.want(400, topic, `{"message_expiry":"soon"}`); a.at("code") != "invalid_option_value" || a.at("field") != "message_expiry" {
		t.Errorf("%s", a.body)
	}
	for _, body := range []string{
		`{"message_expiry":"1 day","message_expiry":"2 days"}`, `{"message_expiry":{"value":"1 day"}}`, `{"message_expiry":-1}`,
		`{"reset":"message_expiry"}`, `{}`, `[]`,
	} {
		root.want(422, topic, body)
	}
	expect("message_expiry", "map[explicit:true kind:uint64 value:604800000000]")
}

func TestOptionsAtCreation(t *testing.T) {
	t.Parallel()
	root := startAsRoot(t)
	root.refused(400, 4106, "stream_encryption_unavailable", "POST /streams",
		`{"name":"s","options":{"encryption_key":"AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="}}`)
	root.want(200, "POST /streams", `{"name":"s","options":{}}`)
	root.refused(400, 2018, "invalid_replication_factor", "POST /streams/s/topics",
		`{"name":"t","partitions_count":1,"options":{"replication_factor":2}}`)
	root.want(200, "POST /streams/s/topics", `{"name":"t","partitions_count":1,"partition_resize_policy":"fixed"}`)
	root.refused(400, 2023, "partition_resize_disabled", "POST /streams/s/topics/t/partitions", `{"partitions_count":1}`)
}

func TestPercentEncodedNames(t *testing.T) {
	t.Parallel()
	root := startAsRoot(t)
	for name, segment := range map[string]string{"a/b?c#d": "a%2Fb%3Fc%23d", "50% +é": "50%25%20%2B%C3%A9", "..": "%2E%2E"} {
		root.want(200, "POST /streams", fmt.Sprintf(`{"name":%q}`, name))
		root.want(200, "POST /streams/"+segment+"/topics", fmt.Sprintf(`{"name":%q,"partitions_count":0}`, name))
		path := "/streams/" + segment + "/topics/" + segment
		root.want(204, "PUT "+path, `{"message_expiry":1}`)
		if a := root.want(200, "GET "+path, ""); a.at("name") != name {
			t.Errorf("%s", a.body)
		}
	}
}

func TestTrustedIssuerByUsername(t *testing.T) {
	t.Parallel()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	point, err := key.PublicKey.Bytes()
	if err != nil {
		t.Fatal(err)
	}
	text := base64.RawURLEncoding.EncodeToString
	issuer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(map[string]any{"keys": []map[string]string{
			{"kty": "EC", "kid": "e", "crv": "P-256", "x": text(point[1:33]), "y": text(point[33:])},
		}})
	}))
	t.Cleanup(issuer.Close)
	root := startAsRoot(t, func(c *server.Config) {
		for _, user := range []string{"service", "iggy"} {
			c.HTTP.JWT.TrustedIssuers = append(c.HTTP.JWT.TrustedIssuers,
				config.TrustedIssuer{Issuer: "https://login.example", JWKSURL: issuer.URL, Audience: user, Username: user})
		}
	})
	as := func(audience string) *caller {
		claims := jwt.MapClaims{"iss": "https://login.example", "aud": audience, "exp": time.Now().Add(time.Hour).Unix()}
		token, err := jwt.NewWithClaims(jwt.SigningMethodES256, claims).SignedString(key)
		if err != nil {
			t.Fatal(err)
		}
		return root.as(token)
	}
	as("iggy").want(401, "GET /users/me", "")
	as("service").want(401, "GET /users/me", "")
	root.want(200, "POST /users", `{"username":"service","password":"secret","status":"active"}`)
	if a := as("service").want(200, "GET /users/me", ""); a.at("username") != "service" {
		t.Errorf("%s", a.body)
	}
	as("service").want(403, "POST /personal-access-tokens", `{"name":"laptop","expiry":0}`)
}

// Iggy 0.10's clients send an expiry in microseconds: as a number, or as a string if it is too large for JSON.
func TestExpiryInMicroseconds(t *testing.T) {
	t.Parallel()
	root := startAsRoot(t)
	root.want(200, "POST /streams", `{"name":"s"}`)
	create := func(name, expiry string) string {
		return `{"name":"` + name + `","partitions_count":1,"options":{"message_expiry":` + expiry + `}}`
	}
	for name, expiry := range map[string]string{"604800000000": `604800000000`, "18446744073709551615": `"18446744073709551615"`} {
		a := root.want(200, "POST /streams/s/topics", create("t"+name, expiry))
		if got := a.at("options", "message_expiry", "value"); got != name {
			t.Errorf("expiry %s became %v", expiry, got)
		}
		root.want(204, "PUT /streams/s/topics/t"+name, `{"message_expiry":`+expiry+`}`)
	}
	root.want(400, "POST /streams/s/topics", create("seconds", `"3600"`)) // a short string needs its unit
}
