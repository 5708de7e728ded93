package main

import (
	"slices"
	"testing"
)

func TestReadingBackFindsLostRepeatedAndChangedBatches(t *testing.T) {
	p := &partitionLoad{batch: encodeBatch(7, 2, 10)}
	stored := func(offset byte, sequence int64) []byte {
		batch := slices.Clone(p.batch)
		batch[7] = offset
		setSequence(batch, sequence)
		return batch
	}
	if end, err := walkBatches(slices.Concat(stored(0, 0), stored(2, 2), stored(4, 4)[:70]), 0, p.checkBatch); end != 4 || err != nil {
		t.Errorf("two batches and a part of one: end %d, error %v", end, err)
	}
	changed := stored(2, 2)
	changed[len(changed)-2]++
	for name, second := range map[string][]byte{"lost": stored(4, 4), "repeated": stored(2, 0), "changed": changed} {
		if _, err := walkBatches(slices.Concat(stored(0, 0), second), 0, p.checkBatch); err == nil {
			t.Errorf("a %s batch was accepted", name)
		}
	}
}

func TestWarmUpLastsWhileTheRateRises(t *testing.T) {
	rates := []float64{10, 20, 19, 20, 40, 38, 41, 39}
	for n := range len(rates) + 1 {
		if got := steady(rates[:n]); got != (n == len(rates)) {
			t.Errorf("steady(%v) = %v", rates[:n], got)
		}
	}
}
