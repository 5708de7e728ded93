// Package s3server starts real S3 servers on loopback for tests. It finds the programs minio, weed and garage on the path.
package s3server

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/whippetmq/whippet/internal/ops/localnode"
	"github.com/whippetmq/whippet/internal/testkit/testport"
	"github.com/whippetmq/whippet/internal/testkit/testwait"
	"github.com/whippetmq/whippet/objstore"
	"github.com/whippetmq/whippet/objstore/s3"
)

// Bucket exists on every server.
const Bucket = "whippet"

// The test credentials have the form that Garage requires.
const (
	accessKey = "GK000000000000000000000001"
	secretKey = "0000000000000000000000000000000000000000000000000000000000000002"
	region    = "us-east-1"
)

const startLimit = 3 * time.Minute

// Server is a running S3 server.
type Server struct {
	*localnode.Process

	t       *testing.T
	dir     string
	address string
	program localnode.Program
}

// Start runs "minio", "weed" or "garage" until the test ends, and points the environment at it.
func Start(t *testing.T, program string) *Server {
	t.Helper()
	executable, err := exec.LookPath(program)
	if err != nil {
		t.Fatalf("%v; conda-forge has the packages minio-server, seaweedfs and garage", err)
	}
	s := &Server{t: t, dir: t.TempDir(), address: testport.Reserve(t)}
	s.program = localnode.Program{Executable: executable, Dir: s.dir, Log: filepath.Join(s.dir, "log"), Env: []string{"HOME=" + s.dir}}
	t.Cleanup(func() {
		if log, _ := os.ReadFile(s.program.Log); t.Failed() {
			t.Logf("the log of %s:\n%s", program, log[max(0, len(log)-4000):])
		}
	})
	UseEndpoint(t, "http://"+s.address)
	switch program {
	case "minio":
		s.startMinIO()
	case "weed":
		s.startSeaweedFS()
	case "garage":
		s.startGarage()
	default:
		t.Fatalf("unknown S3 server %q", program)
	}
	s.await("the bucket", s.createBucket)
	s.awaitWritable()
	return s
}

// UseEndpoint gives this process and its children an endpoint and static credentials. It cuts them off from the machine's own AWS
// configuration and from the instance metadata service.
func UseEndpoint(t *testing.T, url string) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	for name, value := range map[string]string{
		"AWS_EC2_METADATA_DISABLED": "true", "AWS_CONFIG_FILE": os.DevNull, "AWS_SHARED_CREDENTIALS_FILE": os.DevNull,
		"AWS_ENDPOINT_URL": url, "AWS_ACCESS_KEY_ID": accessKey, "AWS_SECRET_ACCESS_KEY": secretKey,
	} {
		t.Setenv(name, value)
	}
}

// Restart starts a killed server again, with its address and data.
func (s *Server) Restart() {
	s.launch()
	s.awaitWritable()
}

func (s *Server) startMinIO() {
	s.program.Args = []string{"server", "--address", s.address, filepath.Join(s.dir, "data")}
	s.program.Env = append(s.program.Env, "MINIO_ROOT_USER="+accessKey, "MINIO_ROOT_PASSWORD="+secretKey, "MINIO_BROWSER=off",
		"MINIO_UPDATE=off", "MINIO_CALLHOME_ENABLE=off", "MINIO_CI_CD=1")
	s.launch()
}

func (s *Server) startSeaweedFS() {
	identities := s.writeFile("s3.json", `{"identities": [{"name": "test", "credentials": [{"accessKey": %q, "secretKey": %q}],
		"actions": ["Admin", "Read", "Write", "List"]}]}`, accessKey, secretKey)
	s.program.Args = []string{
		"server", "-dir=" + s.dir, "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false", "-master.volumeSizeLimitMB=64",
		"-volume.max=100", "-filer.localSocket=filer.sock", "-s3", "-s3.config=" + identities, "-s3.localSocket=s3.sock", "-s3.port.iceberg=0",
		"-s3.port=" + portOf(s.address),
	}
	for _, service := range []string{"master", "volume", "filer", "s3"} {
		grpc := portOf(testport.Reserve(s.t))
		s.program.Args = append(s.program.Args, "-"+service+".port.grpc="+grpc)
		if service != "s3" {
			s.program.Args = append(s.program.Args, "-"+service+".port="+portOf(testport.Reserve(s.t)))
		}
		s.t.Cleanup(func() { _ = os.Remove("/tmp/seaweedfs-" + service + "-grpc-" + grpc + ".sock") }) // left by a killed server
	}
	s.launch()
}

const garageConfig = `metadata_dir = "meta"
data_dir = "data"
replication_factor = 1
rpc_bind_addr = %[1]q
rpc_public_addr = %[1]q
rpc_secret = %q

[s3_api]
s3_region = %q
api_bind_addr = %q
`

func (s *Server) startGarage() {
	config := s.writeFile("garage.toml", garageConfig, testport.Reserve(s.t), secretKey, region, s.address)
	s.program.Args, s.program.Env = []string{"server"}, append(s.program.Env, "GARAGE_CONFIG_FILE="+config)
	s.launch()
	node, _, _ := strings.Cut(s.run("node id --quiet"), "@")
	s.run("layout assign --zone test --capacity 10G " + node)
	s.run("layout apply --version 1")
	s.run("key import --yes " + accessKey + " " + secretKey)
	s.run("key allow --create-bucket " + accessKey)
}

// run repeats a command of the server's program until the server is ready for it, and returns the output.
func (s *Server) run(arguments string) (output string) {
	s.await(arguments, func(ctx context.Context) error {
		cmd := exec.CommandContext(ctx, s.program.Executable, strings.Fields(arguments)...)
		cmd.Dir, cmd.Env = s.dir, s.program.Env
		out, err := cmd.CombinedOutput()
		if output = string(out); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
	return output
}

func (s *Server) launch() {
	process, err := localnode.Launch(s.program)
	s.check(err)
	s.Process = process
	s.t.Cleanup(func() { _ = process.Kill() }) // the test may have killed it
}

func (s *Server) createBucket(ctx context.Context) error {
	client := sdk.New(sdk.Options{
		BaseEndpoint: aws.String("http://" + s.address), Region: region, UsePathStyle: true, Retryer: aws.NopRetryer{},
		Credentials: aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
			return aws.Credentials{AccessKeyID: accessKey, SecretAccessKey: secretKey}, nil
		}),
	})
	_, err := client.CreateBucket(ctx, &sdk.CreateBucketInput{Bucket: aws.String(Bucket)})
	return err
}

func (s *Server) awaitWritable() {
	store, err := s3.Open(s.t.Context(), "s3://"+Bucket, s3.Options{})
	s.check(err)
	for range 2 { // SeaweedFS accepts one write after its start, and delays the second for about 20 seconds
		s.await("a write", func(ctx context.Context) error { return objstore.Write(ctx, store, "ready", []byte("ready")) })
	}
}

func (s *Server) await(what string, try func(context.Context) error) {
	poller := testwait.Poller{MinPause: 200 * time.Millisecond, MaxPause: 200 * time.Millisecond}
	s.check(poller.Until(s.t.Context(), startLimit, what, func(ctx context.Context) error {
		select {
		case <-s.Done():
			s.check(s.WaitUnexpectedExit())
		default:
		}
		return try(ctx)
	}))
}

func (s *Server) writeFile(name, format string, args ...any) string {
	path := filepath.Join(s.dir, name)
	s.check(os.WriteFile(path, fmt.Appendf(nil, format, args...), 0o600))
	return path
}

func (s *Server) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatalf("%s: %v", s.program.Executable, err)
	}
}

func portOf(address string) string {
	_, port, _ := net.SplitHostPort(address)
	return port
}
