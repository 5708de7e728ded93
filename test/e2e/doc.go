// Package e2e tests real processes of the server: signals, kills, full disks, little memory, and upgrades between binaries. It checks
// that sends reach a partition's primary wherever it is, and that no failure loses, duplicates, alters or reorders an acknowledged record.
//
// The tests run in parallel. Their time bounds tell one behaviour from another, such as a handover from an election, and are wider under
// the race detector; speed targets go through package speed. The long versions run with WHIPPET_SLOW=1.
package e2e
