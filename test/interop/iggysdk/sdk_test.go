package iggysdk

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/test/e2e/harness"
)

var (
	sdkName  = flag.String("sdk", "", "the SDK to test: go, node or java")
	checkout = flag.String("iggy", "", "a checkout of Iggy's repository in which the Node.js or Java SDK has been built")
)

func TestMain(m *testing.M) { harness.Main(m) }

// sdk is one of Iggy's SDKs.
type sdk interface {
	// application prepares the program of this SDK, and returns its command line.
	application(t *testing.T) []string
	// runSuite runs the SDK's own tests against a node.
	runSuite(t *testing.T, node *harness.Node) []result
}

func selectedSDK(t *testing.T) sdk {
	t.Helper()
	if *sdkName == "" {
		t.Skip("run make interop-go, interop-node or interop-java")
	}
	selected, ok := map[string]sdk{"go": goSDK{}, "node": nodeSDK{}, "java": javaSDK{}}[*sdkName]
	if !ok {
		t.Fatalf("unknown SDK %q: use go, node or java", *sdkName)
	}
	return selected
}

// built returns the path of a file that Iggy's build leaves in the checkout.
func built(t *testing.T, name string) string {
	t.Helper()
	if *checkout == "" {
		t.Fatalf("this SDK needs a checkout of Iggy's repository: make interop-%s IGGY=PATH", *sdkName)
	}
	path := filepath.Join(*checkout, name)
	if _, err := os.Stat(path); err != nil {
		t.Fatalf("%v: first build the SDK and its tests in the checkout, as its README describes", err)
	}
	return path
}

// run fails the test unless a command succeeds.
func run(t *testing.T, command ...string) {
	t.Helper()
	if output, err := exec.CommandContext(t.Context(), command[0], command[1:]...).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", strings.Join(command, " "), err, output)
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// goSDK is the release that the module in programs/go requires.
type goSDK struct{}

func (goSDK) application(t *testing.T) []string {
	path := filepath.Join(t.TempDir(), "application")
	run(t, "go", "-C", "programs/go", "build", "-o", path, ".")
	return []string{path}
}

func (goSDK) runSuite(t *testing.T, node *harness.Node) []result {
	command := []string{"go", "-C", "programs/go", "test", "-json", "-vet=off", "-count=1", "github.com/apache/iggy/foreign/go/tests"}
	return parseGoResults(t, runTests(t, command, "IGGY_TCP_ADDRESS="+node.Addr()))
}

type nodeSDK struct{}

func (nodeSDK) application(t *testing.T) []string {
	return []string{"env", "IGGY_NODE_SDK=" + built(t, "foreign/node/dist/index.js"), "node", "programs/application.mjs"}
}

func (nodeSDK) runSuite(t *testing.T, node *harness.Node) []result {
	files := filepath.Join(built(t, "foreign/node/dist/e2e"), "*.e2e.js")
	// Some tests count all streams or users, so the files take turns.
	command := []string{"node", "--test", "--test-force-exit", "--test-concurrency=1", "--test-reporter=junit", files}
	return parseJUnitResults(t, runTests(t, command, "IGGY_TCP_ADDRESS="+node.Addr()))
}

type javaSDK struct{}

// java starts quickly and uses few threads, since several of them share the cores with the nodes.
var java = []string{"java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx1g", "--enable-native-access=ALL-UNNAMED"}

// classPath has the SDK's libraries, and the classes and resources of Gradle's source sets.
func (javaSDK) classPath(t *testing.T, sourceSets ...string) string {
	entries := []string{"../../../bin/interop-java/*"}
	for _, set := range sourceSets {
		entries = append(entries, built(t, "foreign/java/java-sdk/build/classes/java/"+set))
		entries = append(entries, built(t, "foreign/java/java-sdk/build/resources/"+set))
	}
	return strings.Join(entries, ":")
}

func (s javaSDK) application(t *testing.T) []string {
	classes := t.TempDir()
	path := s.classPath(t, "main")
	run(t, "javac", "-Xlint:all,-path,-classfile", "-Werror", "-proc:none", "-cp", path, "-d", classes, "programs/Application.java")
	return append(java, "-cp", path+":"+classes, "Application")
}

func (s javaSDK) runSuite(t *testing.T, node *harness.Node) []result {
	reports := t.TempDir()
	command := append(java, "-Diggy.tcp.shutdownQuietPeriodMillis=0", "-cp", s.classPath(t, "main", "test"),
		"org.junit.platform.console.ConsoleLauncher", "execute", "--details=none", "--reports-dir", reports,
		"--select-package", "org.apache.iggy.client", "--include-classname", javaServerTests, "--exclude-methodname", javaDefaultPortTests)
	runTests(t, command, "USE_EXTERNAL_SERVER=1", "EXTERNAL_TCP_PORT="+port(t, node.Addr()), "EXTERNAL_HTTP_PORT="+port(t, node.HTTPAddr()))
	report, err := os.ReadFile(filepath.Join(reports, "TEST-junit-jupiter.xml"))
	check(t, err)
	return parseJUnitResults(t, report)
}

const (
	// javaServerTests matches the classes that use a server.
	javaServerTests = `.*\.(\w+(Tcp|Http)ClientTest|\w*TcpClientBuilderTest|AsyncConnectionPoolAuthTest|AsyncPartitionReaderTest|` +
		`AsyncClientIntegrationTest|AsyncConsumerGroupsTest|ResourceOptionsTest|MetadataChangesTest)(\$.*)?`
	// javaDefaultPortTests would log in to whatever listens on port 8090.
	javaDefaultPortTests = `.*BuilderTest#shouldUseDefaultValues`
)
