package kafkadiff

import (
	"maps"
	"slices"
)

// judge plays sequences on both servers, and returns the unlisted difference of each, or nil.
type judge func([]sequence) []*mismatch

// cut is a set of steps to remove, by index.
type cut []int

// shrink removes the steps that mismatches do not need. Restarts dominate the cost of a call to the judge, so it makes few calls with
// many sequences: one tries each cut alone, and the next combines more and more of those that kept the mismatch.
func shrink(found []*mismatch, play judge) []*mismatch {
	smallest, minimal := slices.Clone(found), make([]bool, len(found))
	for round := 0; slices.Contains(minimal, false); round++ {
		bases, cuts := slices.Clone(smallest), make([][]cut, len(found))
		for i, m := range bases {
			if !minimal[i] {
				cuts[i] = possibleCuts(m.steps, round == 0)
			}
		}
		for i, harmless := range tryCuts(bases, cuts, smallest, play) {
			minimal[i], cuts[i] = round > 0 && len(harmless) == 0, nil
			for n := 2; n <= len(harmless); n++ {
				cuts[i] = append(cuts[i], slices.Concat(harmless[:n]...))
			}
		}
		tryCuts(bases, cuts, smallest, play)
	}
	return smallest
}

// possibleCuts returns a cut for each step but the last, or for all steps of each operation.
func possibleCuts(q sequence, byOperation bool) (cuts []cut) {
	byOp := map[string]cut{}
	for i, s := range slices.Backward(q[:len(q)-1]) {
		cuts, byOp[s.op()] = append(cuts, cut{i}), append(byOp[s.op()], i)
	}
	if byOperation {
		return slices.SortedFunc(maps.Values(byOp), slices.Compare)
	}
	return cuts
}

// tryCuts returns the cuts of each base that keep its mismatch, and updates smallest.
func tryCuts(bases []*mismatch, cuts [][]cut, smallest []*mismatch, play judge) [][]cut {
	var candidates []sequence
	for i, base := range bases {
		for _, c := range cuts[i] {
			candidates = append(candidates, c.apply(base.steps))
		}
	}
	results, harmless := play(candidates), make([][]cut, len(bases))
	for i, base := range bases {
		for _, c := range cuts[i] {
			if m := results[0]; m != nil && m.kind() == base.kind() {
				if harmless[i] = append(harmless[i], c); len(m.steps) < len(smallest[i].steps) {
					smallest[i] = m
				}
			}
			results = results[1:]
		}
	}
	return harmless
}

func (c cut) apply(q sequence) (rest sequence) {
	for i, s := range q {
		if !slices.Contains(c, i) {
			rest = append(rest, s)
		}
	}
	return rest
}
