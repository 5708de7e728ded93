// Package sso drives the console in Chromium, and the CLI, through a real Keycloak on three nodes behind a proxy that ends TLS. Run it
// with "make interop-sso". It needs Chromium, a JDK 25 and Maven, and downloads Keycloak on first use. Everything listens on loopback.
package sso
