package architecture

import (
	"os/exec"
	"strings"
	"testing"
)

// Only the command line needs S3. Programs that import the public packages should not have to compile the AWS SDK.
func TestPublicPackagesDoNotImportTheAWSSDK(t *testing.T) {
	deps, err := exec.CommandContext(t.Context(), "go", "list", "-deps",
		module+"client", module+"server", module+"wire", module+"whippettest").Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	for path := range strings.FieldsSeq(string(deps)) {
		if strings.HasPrefix(path, "github.com/aws/") {
			t.Fatalf("a public package imports %s", path)
		}
	}
}

// Only mirrors need a Kafka client.
func TestClientDoesNotImportFranzGo(t *testing.T) {
	deps, err := exec.CommandContext(t.Context(), "go", "list", "-deps", module+"client", module+"wire").Output()
	if err != nil || strings.Contains(string(deps), "franz-go/pkg/kgo") {
		t.Fatalf("go list: %v\n%s", err, deps)
	}
}

func TestConnectionPlanDoesNotImportTheParser(t *testing.T) {
	deps, err := exec.CommandContext(t.Context(), "go", "list", "-deps", module+"internal/cli/connect").Output()
	if err != nil || strings.Contains(string(deps), "alecthomas/kong") {
		t.Fatalf("go list: %v\n%s", err, deps)
	}
}

// Either would add minutes to the first run of "make test".
func TestQuickSetImportsNeitherTheAWSSDKNorTheCLI(t *testing.T) {
	list := exec.CommandContext(t.Context(), "make", "-s", "--no-print-directory", "-C", root, "quick-dependencies")
	list.Stderr = t.Output()
	deps, err := list.Output()
	if err != nil || !strings.Contains(string(deps), module+"whippettest.test") {
		t.Fatalf("%v: %v\n%s", list, err, deps)
	}
	for path := range strings.FieldsSeq(string(deps)) {
		if strings.HasPrefix(path, "github.com/aws/") || strings.HasPrefix(path+"/", module+"internal/cli/") {
			t.Fatalf("the quick set imports %s", path)
		}
	}
}
