package messagecmd

import "testing"

// Commands that send one message each reach all partitions.
func TestTurnsBeginAnywhere(t *testing.T) {
	used := map[uint32]bool{}
	for range 100 {
		partitioner, err := new(SendCmd).choosePartitioner(nil, nil) // without a key it asks nothing
		if err != nil {
			t.Fatal(err)
		}
		used[partitioner.Partition(nil, 3)] = true
	}
	if len(used) != 3 {
		t.Errorf("used: %v", used)
	}
}
