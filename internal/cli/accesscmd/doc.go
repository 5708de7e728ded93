// Package accesscmd implements the commands user, pat, acl and quota.
package accesscmd
