package containers

import (
	"fmt"
	"net"
	"strings"
	"testing"
)

// TestCluster uses compose.yaml from the host and from another container, over both protocols. Then its nodes return with other addresses.
func TestCluster(t *testing.T) {
	for _, variable := range []string{"IMAGE", "ROOT_PASSWORD", "CLUSTER_SECRET"} {
		t.Setenv(variable, "")
	}
	p := newProject(t, "../../../compose.yaml")
	p.up(t, "")
	p.compose(t, "exec whippet-0 whippet topic create orders -p 3")
	for i := range 3 {
		wantConsole(t, 3000+i)
	}

	var records []string
	for _, from := range []struct {
		network     string
		iggy, kafka []string
	}{
		{"host", []string{"127.0.0.1:8090", "127.0.0.1:8091", "127.0.0.1:8092"}, []string{"127.0.0.1:9092", "127.0.0.1:9093", "127.0.0.1:9094"}},
		{
			p.network(), []string{"whippet-0:8090", "whippet-1:8091", "whippet-2:8092"},
			[]string{"whippet-0:9092", "whippet-1:9092", "whippet-2:9092"},
		},
	} {
		whippet := func(node int, args string) string {
			return docker(t, "run --rm --pull never --network %s %s --connect iggy://iggy:iggy@%s %s", from.network, image, from.iggy[node], args)
		}
		kafka := func(node int) kcat { return kcat{from.network, from.kafka[node], "iggy"} }
		wantAll(t, kafka(0).run(t, "-L"), from.kafka...)
		roster := whippet(0, "cluster metadata")
		if strings.Contains(roster, "127.0.0.1") != (from.network == "host") {
			t.Errorf("the addresses for the network %s:\n%s", from.network, roster)
		}
		for i := range 3 {
			name, port, _ := net.SplitHostPort(from.iggy[i])
			wantAll(t, roster, name, port)
			whippet(i, fmt.Sprintf("message send kafka orders --partition-id %d %s", i, from.iggy[i]))
			kafka(i).produce(t, i, from.kafka[i])
			records = append(records, from.iggy[i], from.kafka[i])
		}
		kafka(0).wantRecords(t, records...)
	}

	// In the first round the other nodes keep running, and must resolve the name again.
	for _, services := range []string{"whippet-0", "whippet-0 whippet-1 whippet-2"} {
		p.changeAddresses(t, services)
		for i := range 3 {
			record := fmt.Sprint(i, " after ", services)
			kcat{"", fmt.Sprint("127.0.0.1:", 9092+i), "iggy"}.produce(t, i, record)
			records = append(records, record)
		}
		kcat{p.network(), "whippet-0:9092", "iggy"}.wantRecords(t, records...)
	}
}

// changeAddresses kills services, gives their addresses to idle containers, and starts them again on their volumes.
func (p project) changeAddresses(t *testing.T, services string) {
	t.Helper()
	var addresses []string
	for service := range strings.FieldsSeq(services) {
		addresses = append(addresses, p.container(t, service).inspect(t, "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}"))
	}
	p.compose(t, "kill "+services)
	p.compose(t, "rm --stop --force "+services)
	for _, address := range addresses {
		start(t, "--no-healthcheck --network "+p.network()+" --ip "+address, "up --advertise-file /absent")
	}
	p.up(t, services)
}
