// Package kubernetes tests the Helm chart on a real cluster, with the real helm and kubectl: make test-kubernetes CONTEXT=NAME.
//
// Nothing runs without the name of a context of KUBECONFIG. Each test creates a namespace, works only in it, and deletes it. The cluster
// needs three machines, a default storage class, and the images of this release and of the previous one.
//
// The tests run clients on this machine, which must resolve the cluster's names and reach its pods.
package kubernetes
