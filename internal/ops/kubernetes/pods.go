package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
)

// StatefulSet is the name of a StatefulSet. Its pods and their nodes are named after it.
type StatefulSet string

// Ordinal returns the index of one of its pods. ok is false for any other name.
func (s StatefulSet) Ordinal(pod string) (ordinal int, ok bool) {
	suffix, ok := strings.CutPrefix(pod, string(s)+"-")
	ordinal, err := strconv.Atoi(suffix)
	return ordinal, ok && err == nil && ordinal >= 0 && s.Pod(ordinal) == pod
}

// Pod returns the name of a pod.
func (s StatefulSet) Pod(ordinal int) string { return fmt.Sprintf("%s-%d", s, ordinal) }

// Pods returns the names of the pods that have an address, ready or not, from the DNS records of their headless Service. It returns none
// only if the DNS server has said that there are none.
func Pods(ctx context.Context, service string) ([]string, error) {
	_, records, err := net.DefaultResolver.LookupSRV(ctx, "replica", "tcp", service)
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
