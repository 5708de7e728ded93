package localnode

import (
	"slices"
	"testing"
)

func TestKafkaPortsAreReserved(t *testing.T) {
	// Without a reservation, the chance that so many random blocks do not overlap is below one in a million.
	var all []int
	for range 25 {
		ports, release, err := KafkaPorts(0, 12)
		if err != nil {
			t.Fatal(err)
		}
		defer release()
		for _, port := range ports {
			if slices.Contains(all, port) || !portFree(port) {
				t.Fatalf("port %d was given out twice, or a node could not listen on it", port)
			}
		}
		all = append(all, ports...)
	}
}

func TestRegistryPortsLeaveOutThatOfKafkaConnect(t *testing.T) {
	var got []int
	for node := range 4 {
		got = append(got, usualRegistryPort(node))
	}
	if !slices.Equal(got, []int{8081, 8082, 8084, 8085}) {
		t.Errorf("got %v", got)
	}
}
