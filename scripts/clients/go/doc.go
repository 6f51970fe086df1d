// Package muster is the client and worker library for Muster clusters.
//
// Connect returns a Client for calls, keys, locks and leases. Serve runs a worker under
// "muster serve". The manual is docs/go.md.
package muster

// Version is the version of this library.
const Version = "0.9.0"
