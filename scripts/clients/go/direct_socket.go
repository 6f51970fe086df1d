package muster

import (
	"bytes"
	"crypto/subtle"
	"encoding/json"
	"io"
	"net"
	"os"
	"runtime"
	"strconv"
	"syscall"
)

// directBytes is the longest line of the direct path. It fits an empty socket, so no write waits.
const directBytes = 65_536

// directMode is "off", "always", or anything else for the default. Abstract sockets need Linux.
func directMode() string {
	if runtime.GOOS != "linux" {
		return "off"
	}
	return os.Getenv("MUSTER_DIRECT")
}

func abstractAddress(name string) *net.UnixAddr { return &net.UnixAddr{Net: "unix", Name: "@" + name} }

// sendAtOnce reports whether all was written. A peer that does not read cannot block it.
func sendAtOnce(socket *net.UnixConn, data []byte) (isSent bool) {
	if raw, err := socket.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { isSent = writeOnce(syscall.Write, fd, data) })
	}
	return isSent
}

// writeOnce is generic because the type of a descriptor differs on Windows.
func writeOnce[FD ~int | ~uintptr](write func(FD, []byte) (int, error), fd uintptr, data []byte) bool {
	count, _ := write(FD(fd), data)
	return count == len(data)
}

func readsSecret(from io.Reader, secret string) bool {
	shown := make([]byte, len(secret))
	_, err := io.ReadFull(from, shown)
	return err == nil && secret != "" && subtle.ConstantTimeCompare(shown, []byte(secret)) == 1
}

// withPlainNumbers copies JSON with its numbers as a node writes them: 1e+15 would not fit an int64.
func withPlainNumbers(data []byte) []byte {
	plain, copied := make([]byte, 0, len(data)), 0
	for at := 0; at < len(data); at++ {
		if start := at; data[at] == '"' {
			for at++; at < len(data) && data[at] != '"'; at++ {
				if data[at] == '\\' {
					at++
				}
			}
		} else if '0' <= data[at] && data[at] <= '9' {
			at = len(data) - len(bytes.TrimLeft(data[at:], "0123456789.eE+-"))
			if !bytes.ContainsAny(data[start:at], ".eE") {
				continue
			}
			if value, err := strconv.ParseFloat(string(data[start:at]), 64); err == nil {
				number, _ := json.Marshal(value)
				plain, copied = append(append(plain, data[copied:start]...), number...), at
			}
		}
	}
	return append(plain, data[copied:]...)
}
