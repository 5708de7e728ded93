package cli

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509/pkix"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"github.com/whippetmq/whippet/internal/cli/servercmd"
	"github.com/whippetmq/whippet/internal/testkit/sourcetest"
	"github.com/whippetmq/whippet/internal/testkit/testca"
	"github.com/whippetmq/whippet/internal/testkit/testrace"
	"github.com/whippetmq/whippet/internal/testkit/testwait"
	"github.com/whippetmq/whippet/server"
)

const (
	mockRegion = "eu-west-1"
	mockRole   = "arn:aws:iam::123456789012:role/mirror"
)

// mockAWS stands in for STS, and for the login of an MSK broker. The secret of each access key is "secret-of-" and the key.
type mockAWS struct {
	assumed  atomic.Int32 // numbers the keys of the role
	loggedIn sync.Map     // of access keys
}

// ServeHTTP answers AssumeRole with credentials for two seconds.
func (m *mockAWS) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.FormValue("RoleArn") != mockRole || r.FormValue("RoleSessionName") != "whippet-mirror" ||
		!strings.Contains(r.Header.Get("Authorization"), "Credential=ENV/") {
		http.Error(w, "<ErrorResponse><Error><Code>AccessDenied</Code></Error></ErrorResponse>", http.StatusForbidden)
		return
	}
	fmt.Fprintf(w, "<AssumeRoleResponse><AssumeRoleResult><Credentials><AccessKeyId>ROLE%d</AccessKeyId>"+
		"<SecretAccessKey>secret-of-ROLE%[1]d</SecretAccessKey><SessionToken>a/b+c=</SessionToken><Expiration>%s</Expiration>"+
		"</Credentials></AssumeRoleResult></AssumeRoleResponse>", m.assumed.Add(1), time.Now().Add(2*time.Second).UTC().Format(time.RFC3339))
}

// verify compares the signature of a login with that of the SDK's signer.
func (m *mockAWS) verify(message []byte) ([]byte, time.Duration, error) {
	var login map[string]string
	invalid := json.Unmarshal(message, &login)
	key, _, _ := strings.Cut(login["x-amz-credential"], "/")
	known := aws.Credentials{AccessKeyID: key, SecretAccessKey: "secret-of-" + key}
	if strings.HasPrefix(key, "ROLE") {
		known.SessionToken = "a/b+c="
	}
	at, undated := time.Parse("20060102T150405Z", login["x-amz-date"])
	query := url.Values{"Action": {"kafka-cluster:Connect"}, "X-Amz-Expires": {login["x-amz-expires"]}}
	req := &http.Request{Method: "GET", Header: http.Header{}, URL: &url.URL{Scheme: "https", Host: "127.0.0.1", RawQuery: query.Encode()}}
	emptyBody := fmt.Sprintf("%x", sha256.Sum256(nil))
	signed, _, err := v4.NewSigner().PresignHTTP(context.Background(), known, req, emptyBody, "kafka-cluster", mockRegion, at)
	if errors.Join(invalid, undated, err) != nil || !strings.HasSuffix(signed, "X-Amz-Signature="+login["x-amz-signature"]) {
		return nil, 0, errors.New("access denied")
	}
	m.loggedIn.Store(key, true)
	return []byte(`{"version":"2020_10_22"}`), 1500 * time.Millisecond, nil
}

// confineAWS leaves the SDK only static credentials, the files of a directory, and one endpoint. It cannot ask for instance metadata.
func confineAWS(t *testing.T, dir, endpoint string) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "") // restores it afterwards
			_ = os.Unsetenv(name)
		}
	}
	for name, value := range map[string]string{
		"AWS_EC2_METADATA_DISABLED": "true", "AWS_EC2_METADATA_SERVICE_ENDPOINT": endpoint, "AWS_ENDPOINT_URL": endpoint,
		"AWS_CONFIG_FILE": filepath.Join(dir, "config"), "AWS_SHARED_CREDENTIALS_FILE": filepath.Join(dir, "credentials"),
		"AWS_ACCESS_KEY_ID": "ENV", "AWS_SECRET_ACCESS_KEY": "secret-of-ENV", "AWS_REGION": mockRegion,
	} {
		t.Setenv(name, value)
	}
}

func TestMirrorLogsInWithIAM(t *testing.T) {
	testrace.SkipSequential(t)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	mock, ca, dir := new(mockAWS), testca.New(t, "ca"), t.TempDir()
	sts := httptest.NewServer(mock)
	defer sts.Close()
	confineAWS(t, dir, sts.URL)
	check(os.WriteFile(filepath.Join(dir, "credentials"), []byte("[named]\naws_access_key_id=FILE\naws_secret_access_key=secret-of-FILE\n"+
		"[wrong]\naws_access_key_id=FILE\naws_secret_access_key=other\n[process]\ncredential_process=echo hunter2\n[empty]\n"), 0o600))

	listener, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{ca.Issue(pkix.Name{}).Certificate}})
	check(err)
	msk := sourcetest.Start(listener)
	defer msk.Close()
	msk.OfferLogin("AWS_MSK_IAM", mock.verify)

	cfg := server.DefaultConfig()
	cfg.Path, cfg.Mirror.ProfilesDir, cfg.TCP.Address, cfg.Root.Username, cfg.Root.Password = t.TempDir(), dir, "127.0.0.1:0", "iggy", "iggy"
	cfg.HTTP.Enabled, cfg.QUIC.Enabled, cfg.WebSocket.Enabled, cfg.Kafka.Enabled = false, false, false, false
	node, err := servercmd.StartServer(t.Context(), cfg, "test")
	check(err)
	defer func() { check(node.Close(context.Background())) }()
	connect := " --connect whippet://iggy:iggy@" + node.Addr().String()
	create := func(name, keys string, code int, want string) {
		t.Helper()
		const profile = "hosts = ['%s']\ntls = {enabled = true, ca_file = %q}\n[sasl]\nmechanism = 'AWS_MSK_IAM'\n%s"
		check(os.WriteFile(filepath.Join(dir, name+".toml"), fmt.Appendf(nil, profile, listener.Addr(), ca.CertFile, keys), 0o600))
		line := fmt.Sprintf("mirror create %s --profile %[1]s --topics %[1]s --groups= --bootstrap %s", name, listener.Addr())
		expectOutput(t, line+connect, code, want)
	}

	for keys, want := range map[string]string{
		"aws_profile = 'wrong'":          "access denied.*kafka-cluster:Connect",
		"aws_profile = 'missing'":        "lacks the profile",
		"aws_profile = 'process'":        `credentials: the credential_process has failed, or has printed no valid credentials\n`,
		"aws_profile = 'empty'":          "give the node a role.*disabled",
		"role_arn = '" + mockRole + "2'": "AccessDenied.*trust policy",
	} {
		create("faulty", keys, 1, want)
	}
	t.Setenv("AWS_REGION", "")
	create("faulty", "", 1, "set AWS_REGION")
	t.Setenv("AWS_REGION", mockRegion)

	msk.CreateTopic("role", 1)
	create("role", "role_arn = '"+mockRole+"'", 0, "^Created")
	create("env", "", 0, "mirror role has the same source.*Created")
	create("file", "aws_profile = 'named'", 0, "Created")
	for _, key := range []string{"ENV", "FILE", "ROLE3"} { // the check of a new mirror takes ROLE1, and its first login ROLE2
		testwait.For(t, "a login with "+key, func() bool { _, ok := mock.loggedIn.Load(key); return ok })
	}
	msk.Partition("role", 0).Append(sourcetest.Record{Value: "after the renewal"})
	expectOutput(t, "mirror status role --wait --limit 1m"+connect, 0, "")
	expectOutput(t, "mirror verify role"+connect, 0, "No differences in 1 record")
	expectOutput(t, "mirror promote role --deny-writes --wait --limit 1m"+connect, 1, "AWS IAM; omit --deny-writes")
}
