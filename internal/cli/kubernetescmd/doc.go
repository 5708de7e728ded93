// Package kubernetescmd implements "whippet kubernetes", the jobs of the Helm chart.
package kubernetescmd
