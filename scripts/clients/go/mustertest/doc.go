// Package mustertest helps to test programs that use Muster. The manual is docs/testing.md.
package mustertest
