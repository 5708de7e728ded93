package containers

import (
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var kcatImage = uniqueName()

// importKcat builds an image from this machine's kcat and its libraries.
func importKcat() error {
	program, err := exec.LookPath("kcat")
	if err != nil {
		return err
	}
	linked, err := execute(nil, "ldd", program)
	if err != nil {
		return err
	}
	libraries := regexp.MustCompile(`/\S+`).FindAllString(linked, -1)
	archive, err := execute(nil, append([]string{"tar", "--create", "--dereference", "--file", "-", program}, libraries...)...)
	if err != nil {
		return err
	}
	_, err = execute(strings.NewReader(archive), "docker", "import", "--change", fmt.Sprintf("ENTRYPOINT [%q]", program), "-", kcatImage)
	return err
}

// kcat is a Kafka client on the host or, if it has a network, in a container.
type kcat struct {
	network, broker string
	password        string // of the user iggy; "" = anonymous
}

func (k kcat) command(args string) []string {
	command := "kcat"
	if k.network != "" {
		command = "docker run --rm --interactive --pull never --network " + k.network + " " + kcatImage
	}
	if k.password != "" {
		command += " -X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=PLAIN -X sasl.username=iggy -X sasl.password=" + k.password
	}
	return strings.Fields(command + " -m 30 -b " + k.broker + " " + args)
}

func (k kcat) run(t *testing.T, args string) string {
	t.Helper()
	return run(t, k.command(args)...)
}

// produce sends each line as a record to the topic orders.
func (k kcat) produce(t *testing.T, partition int, lines string) {
	t.Helper()
	command := k.command(fmt.Sprint("-P -X enable.idempotence=true -X message.timeout.ms=120000 -t orders -p ", partition))
	if _, err := execute(strings.NewReader(lines), command...); err != nil {
		t.Fatal(err)
	}
}

// wantRecords reads the topic orders in a new group, and requires exactly these records, in any order.
func (k kcat) wantRecords(t *testing.T, want ...string) {
	t.Helper()
	got := strings.Split(k.run(t, "-X auto.offset.reset=earliest -e -G "+uniqueName()+" orders"), "\n")
	if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		t.Errorf("%s: consumed %q, want %q", k.broker, got, want)
	}
}

// exchange checks that each client is told the address that it began with, and reads what all have sent. It returns those records.
func exchange(t *testing.T, clients ...kcat) (records []string) {
	t.Helper()
	for _, k := range clients {
		wantAll(t, k.run(t, "-L"), " at "+k.broker)
		records = append(records, "via "+k.broker)
		k.produce(t, 0, "via "+k.broker)
	}
	for _, k := range clients {
		k.wantRecords(t, records...)
	}
	return records
}
