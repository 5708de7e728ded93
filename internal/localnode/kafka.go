package localnode

import (
	"errors"
	"math/rand/v2"
)

const (
	// DefaultBasePort is the base port with which nodes serve Kafka clients on DefaultKafkaPort and the ports after it.
	DefaultBasePort = 8090
	// DefaultKafkaPort is where Kafka clients look for a broker.
	DefaultKafkaPort = 9092

	// Other Kafka ports lie outside both freeBlock's range and the kernel's, so that a node that was down finds its port free again.
	kafkaFrom, kafkaTo = 9_300, freeFrom
)

// KafkaPorts returns a free Kafka port for each node: the usual ones with the default base port, and otherwise, or if one is taken, others.
func KafkaPorts(basePort uint16, nodes int) ([]int, error) {
	const attempts = 100
	for attempt := range attempts {
		first := kafkaFrom + rand.IntN(kafkaTo-kafkaFrom-nodes)
		if attempt == 0 && basePort == DefaultBasePort {
			first = DefaultKafkaPort
		}
		var ports []int
		for port := first; len(ports) < nodes && portFree(port); port++ {
			ports = append(ports, port)
		}
		if len(ports) == nodes {
			return ports, nil
		}
	}
	return nil, errors.New("found no free ports for Kafka clients")
}
