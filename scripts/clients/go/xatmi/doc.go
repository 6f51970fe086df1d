// Package xatmi has the X/Open XATMI calls, so that Go programs mix with those of libxatmi in C.
//
// Dial returns a Client, and Serve runs a server under "muster serve". A context carries what C
// keeps per thread: the timeout, the request being served and the transaction.
//
// A buffer is one of these values:
//
//	nil              no buffer
//	string           STRING: any bytes but NUL
//	[]byte           CARRAY
//	Octets           X_OCTET
//	json.RawMessage  JSON
//	FML32, UBF       fielded buffers
//	View             a record: VIEW32, VIEW, X_COMMON or X_C_TYPE
//
// The manual is docs/xatmi.md, and scripts/spec/xatmi.md specifies the encoding.
package xatmi
