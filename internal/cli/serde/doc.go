// Package serde finds the schema registry of a command, and encodes and decodes records with its schemas.
package serde
