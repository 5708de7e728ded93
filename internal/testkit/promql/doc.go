// Package promql evaluates the part of Prometheus's query language that the shipped alerts use, so that tests can raise them in virtual
// time. It refuses any other syntax.
//
// Unlike Prometheus, rate and increase do not extrapolate to the ends of their range.
package promql
