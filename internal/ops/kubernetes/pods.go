package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
)

// Prefix is what precedes the ordinal in the names of a StatefulSet's pods, which are also the names of their nodes.
type Prefix string

// Ordinal returns the index of one of these pods. ok is false for any other name.
func (p Prefix) Ordinal(pod string) (ordinal int, ok bool) {
	ordinal, err := strconv.Atoi(strings.TrimPrefix(pod, string(p)))
	return ordinal, err == nil && ordinal >= 0 && p.Pod(ordinal) == pod
}

// Pod returns the name of a pod.
func (p Prefix) Pod(ordinal int) string { return string(p) + strconv.Itoa(ordinal) }

// Pods returns the names of the pods that have an address, ready or not, from the DNS records of their headless Service. It returns none
// only if the DNS server has said that there are none.
func Pods(ctx context.Context, service string) ([]string, error) {
	// Otherwise a timeout in one search domain would be forgotten when the next one has no such name.
	resolver := net.Resolver{PreferGo: true, StrictErrors: true}
	_, records, err := resolver.LookupSRV(ctx, "replica", "tcp", service)
	failure, ok := errors.AsType[*net.DNSError](err)
	if ok && failure.IsNotFound {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("list the pods: %w", err)
	}
	var pods []string
	for _, r := range records {
		pod, _, _ := strings.Cut(r.Target, ".")
		pods = append(pods, pod)
	}
	return pods, nil
}
