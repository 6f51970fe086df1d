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
		_ = raw.Control(func(fd uintptr) {
			count, _ := transfer(syscall.Write, fd, data)
			isSent = count == len(data)
		})
	}
	return isSent
}

// readAtOnce reads what has arrived, which may be nothing.
func readAtOnce(socket syscall.RawConn, room []byte) (count int, isOpen bool) {
	_ = socket.Control(func(fd uintptr) {
		read, err := transfer(syscall.Read, fd, room)
		if isOpen = read > 0 || err == syscall.EAGAIN; read > 0 {
			count = read
		}
	})
	return count, isOpen
}

// awaitInput waits until there may be input, and leaves that unread. room is scratch space.
func awaitInput(socket syscall.RawConn, room []byte) error {
	attempts := 0
	return socket.Read(func(fd uintptr) bool {
		attempts++
		return attempts > 1 || peek(syscall.Recvfrom, fd, room[:1]) != syscall.EAGAIN
	})
}

// rawSocket is the type of a descriptor, which differs on Windows.
type rawSocket interface{ ~int | ~uintptr }

func transfer[FD rawSocket](op func(FD, []byte) (int, error), fd uintptr, data []byte) (int, error) {
	return op(FD(fd), data)
}

func peek[FD rawSocket](
	receive func(FD, []byte, int) (int, syscall.Sockaddr, error), fd uintptr, room []byte,
) error {
	const msgPeek = 2 // The syscall package of Windows lacks it.
	_, _, err := receive(FD(fd), room, msgPeek)
	return err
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
