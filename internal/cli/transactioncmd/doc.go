// Package transactioncmd implements "whippet transaction".
package transactioncmd
