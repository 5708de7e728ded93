// Package simulation runs real nodes and real clients in virtual time, under operator actions and faults that a seed chooses, and checks
// the result against package model. docs/internals/simulation.md explains how to run it and how to extend it.
//
// A seed generates a [Plan] from three tables: actions, faults and workloads. [Run] executes a plan in the four phases of phases.go.
package simulation
