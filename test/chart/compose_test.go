package chart

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// project is the part of "docker compose config" that decides how the nodes run.
type project struct {
	Services map[string]struct {
		Command     []string
		Environment map[string]string
		Healthcheck struct{ Test []string }
		Configs     []struct{ Source, Target string }
		Volumes     []struct{ Source, Target string }
		Ports       []struct {
			HostIP    string `json:"host_ip"`
			Published string
			Target    int
		}
	}
	Configs  map[string]struct{ Content string }
	Networks map[string]struct {
		IPAM struct {
			Config []struct {
				Gateway string
				Range   netip.Prefix `json:"ip_range"`
			}
		}
	}
}

// imageDefaults are those of deploy/pack that compose.yaml relies on.
const imageDefaults = `path = "/data"
tcp.address = "0.0.0.0:8090"
http.address = "0.0.0.0:3000"
`

// TestCompose has Compose validate and resolve compose.yaml, runs its services as processes, and uses them from the host and from another
// container, over both protocols. It needs no Docker daemon.
func TestCompose(t *testing.T) {
	require(t, "kcat")
	require(t, "docker-compose")
	if !isolate(t) {
		return
	}
	resolve := exec.CommandContext(t.Context(), "docker-compose", "--file", "../../compose.yaml", "config", "--format", "json")
	resolve.Stderr = t.Output()
	var p project
	if out, err := resolve.Output(); err != nil {
		t.Fatal(err)
	} else if err := json.Unmarshal(out, &p); err != nil {
		t.Fatal(err)
	}

	subnet := p.Networks["default"].IPAM.Config[0]
	n, program := newNetwork(t, subnet.Gateway), os.Getenv(inside)
	address, names := subnet.Range.Addr(), ""
	n.addHost("client", address.String())
	for name, service := range p.Services {
		address = address.Next()
		n.addHost(name, address.String())
		names += fmt.Sprintf("%s %s\n", address, name)
		for _, port := range service.Ports {
			publish(t, net.JoinHostPort(port.HostIP, port.Published), fmt.Sprintf("%s:%d", address, port.Target))
		}
	}
	n.setNames(names)

	var healthchecks []func() error
	for name, service := range p.Services {
		config, data := filepath.Join(n.dir, name+".toml"), filepath.Join(n.dir, service.Volumes[0].Source)
		mounts := strings.NewReplacer(service.Configs[0].Target, config, service.Volumes[0].Target, data)
		n.write(config, p.Configs[service.Configs[0].Source].Content)
		n.write(config+".defaults", mounts.Replace(imageDefaults))
		env := []string{"IGGY_DEFAULTS_PATH=" + config + ".defaults"}
		for key, value := range service.Environment {
			env = append(env, key+"="+mounts.Replace(value))
		}
		node := n.launch(n.exec(context.Background(), name, env, program, service.Command...))
		t.Cleanup(func() { n.terminate(node) })
		check := service.Healthcheck.Test[2:] // after CMD and the program
		healthchecks = append(healthchecks, func() error { return n.exec(t.Context(), name, env, program, check...).Run() })
	}
	for _, check := range healthchecks {
		n.await("a healthy container", check)
	}

	whippet := func(host, server string, args ...string) string {
		out, err := n.exec(t.Context(), host, []string{"WHIPPET_CONNECT=iggy://iggy:iggy@" + server}, program, args...).CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %v\n%s", args, err, out)
		}
		return string(out)
	}
	whippet("", "127.0.0.1:8090", "stream", "create", "shop")
	whippet("", "127.0.0.1:8090", "topic", "create", "shop", "orders", "3")
	for _, from := range []struct {
		host        string
		iggy, kafka []string
	}{
		{"", []string{"127.0.0.1:8090", "127.0.0.1:8091", "127.0.0.1:8092"}, []string{"127.0.0.1:9092", "127.0.0.1:9093", "127.0.0.1:9094"}},
		{
			"client", []string{"whippet-0:8090", "whippet-1:8091", "whippet-2:8092"},
			[]string{"whippet-0:9092", "whippet-1:9092", "whippet-2:9092"},
		},
	} {
		wantAll(t, n.kcat(from.host, from.kafka[0], "iggy", "", "-L"), from.kafka...)
		roster := whippet(from.host, from.iggy[0], "cluster", "metadata")
		var sent []string
		for i := range 3 {
			host, port, _ := net.SplitHostPort(from.iggy[i])
			wantAll(t, roster, host, port)
			viaIggy, viaKafka := "Iggy at "+from.iggy[i], "Kafka at "+from.kafka[i]
			whippet(from.host, from.iggy[i], "message", "send", "shop", "orders", "--partition-id", fmt.Sprint(i), viaIggy)
			n.kcat(from.host, from.kafka[i], "iggy", viaKafka, "-P", "-t", "shop.orders", "-p", fmt.Sprint(i))
			sent = append(sent, viaIggy, viaKafka)
		}
		if advertisesLoopback := strings.Contains(roster, "127.0.0.1"); advertisesLoopback != (from.host == "") {
			t.Errorf("the addresses for %q:\n%s", from.host, roster)
		}
		wantAll(t, n.kcat(from.host, from.kafka[0], "iggy", "", "-C", "-e", "-t", "shop.orders"), sent...)
	}
}

// publish forwards a port of the host to a container, as Docker's proxy does: the connections come from the gateway.
func publish(t *testing.T, from, to string) {
	l, err := net.Listen("tcp", from)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	relay := func(dst, src net.Conn) {
		_, _ = io.Copy(dst, src) // the client sees any failure
		_ = dst.Close()
	}
	go func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			server, err := net.Dial("tcp", to)
			if err != nil {
				_ = client.Close()
				continue
			}
			go relay(client, server)
			go relay(server, client)
		}
	}()
}
