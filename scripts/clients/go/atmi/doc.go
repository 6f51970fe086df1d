// Package atmi has the API of endurox-go, so that programs written for it run on Muster. It needs
// no C library. New programs should use the package xatmi, on which it is built.
//
// As in endurox-go, one goroutine at a time uses a context and its buffers. All contexts of a
// process share one connection.
//
// The manual is docs/xatmi.md.
package atmi
