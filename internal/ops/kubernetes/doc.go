// Package kubernetes has what the jobs of the Helm chart need of Kubernetes: the pods that its DNS lists, and the labels of a machine.
// A node never uses it, and holds no credentials for that API.
package kubernetes
