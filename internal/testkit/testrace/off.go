//go:build !race

package testrace

// Enabled says whether the race detector is compiled in.
const Enabled = false
