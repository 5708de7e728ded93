apiVersion: v2
name: whippet
description: A partitioned, replicated log server, as a cluster that grows and shrinks
type: application
version: 0.7.0
appVersion: "0.7.0"
# The chart reads each pod's ordinal from the pod-index label.
kubeVersion: ">=1.28.0-0"
