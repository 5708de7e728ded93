// Package spec converts ACLs, configs, quotas and queue settings from the forms in which users write them to those of requests.
// The CLI's flags and the file of "whippet apply" share it, so that both accept the same values. Its errors name the flags.
package spec
