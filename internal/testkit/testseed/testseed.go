// Package testseed chooses the seed of randomized tests.
//
// The seed is fixed by default, so that a change never fails the gate because of a case that is unrelated to it.
package testseed

import (
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
)

// Variable is the environment variable that overrides the seed: a number, or "fresh" for a random one.
const Variable = "WHIPPET_SEED"

// Get returns the seed, and logs how to repeat it.
func Get(t testing.TB) uint64 {
	t.Helper()
	seed := uint64(1)
	switch text := os.Getenv(Variable); text {
	case "":
	case "fresh":
		seed = rand.Uint64()
	default:
		var err error
		if seed, err = strconv.ParseUint(text, 10, 64); err != nil {
			t.Fatalf(`%s is neither a number nor "fresh": %v`, Variable, err)
		}
	}
	t.Logf("%s=%d", Variable, seed)
	return seed
}
