package localnode

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
)

const (
	// DefaultBasePort is the base port with which nodes serve Kafka clients on DefaultKafkaPort and the ports after it.
	DefaultBasePort = 8090
	// DefaultKafkaPort is where Kafka clients look for a broker.
	DefaultKafkaPort = 9092
	// DefaultRegistryPort is where serializers look for a schema registry.
	DefaultRegistryPort = 8081
	kafkaConnectPort    = 8083

	// Other Kafka ports lie outside both the guarded range and the kernel's, so that a node that was down finds its port free again.
	kafkaFrom, kafkaTo = 9_300, freeFrom
)

// KafkaPorts returns a free Kafka port for each node: the usual ones with the default base port, and otherwise, or if one is taken, others.
// Until release is called, no other call in any process returns them, even while a node is down. The reservation of a port is the UDP port
// with the same number, which does not keep the node from listening.
func KafkaPorts(basePort uint16, nodes int) (ports []int, release func(), err error) {
	return reserveRun(DefaultKafkaPort, basePort == DefaultBasePort, nodes)
}

// RegistryPorts is [KafkaPorts] for the schema registry. The first node gets the usual port even if the following ones are taken.
func RegistryPorts(basePort uint16, nodes int) (ports []int, release func(), err error) {
	var releases []func()
	release = func() {
		for _, f := range releases {
			f()
		}
	}
	for node := range nodes {
		usual := usualRegistryPort(node)
		port, releasePort, err := reserveRun(usual, basePort == DefaultBasePort && usual < DefaultBasePort, 1)
		if err != nil {
			release()
			return nil, nil, err
		}
		ports = append(ports, port...)
		releases = append(releases, releasePort)
	}
	return ports, release, nil
}

// usualRegistryPort counts up from DefaultRegistryPort, and leaves out that of Kafka Connect, which often runs beside a registry.
func usualRegistryPort(node int) int {
	port := DefaultRegistryPort + node
	if port >= kafkaConnectPort {
		port++
	}
	return port
}

// reserveRun reserves consecutive ports, one for each node.
func reserveRun(usual int, tryUsual bool, nodes int) (ports []int, release func(), err error) {
	var guards []net.PacketConn
	release = func() {
		for _, guard := range guards {
			_ = guard.Close() // nothing is sent to it
		}
		guards = nil
	}
	reserve := func(port int) bool {
		guard, err := net.ListenPacket("udp", fmt.Sprintf("127.0.0.1:%d", port))
		if err == nil {
			guards = append(guards, guard)
		}
		return err == nil && portFree(port)
	}
	const attempts = 1000
	for attempt := range attempts {
		first := kafkaFrom + rand.IntN(kafkaTo-kafkaFrom-nodes)
		if attempt == 0 && tryUsual {
			first = usual
		}
		ports = nil
		for port := first; len(ports) < nodes && reserve(port); port++ {
			ports = append(ports, port)
		}
		if len(ports) == nodes {
			return ports, release, nil
		}
		release()
	}
	return nil, nil, errors.New("found no free ports for Kafka clients")
}
