// Go's client against the proxy. The arguments are its plain and its secure origin.
package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"sync"
	"time"
)

type client struct {
	http.Client
	origin  string
	version int
}

func main() {
	blob := must(os.ReadFile("blob"))
	plain, secure := os.Args[1], os.Args[2]
	for _, c := range []*client{connect(plain, 1), connect(secure, 1), connect(secure, 2)} {
		// A response that nobody reads must not block the other streams of its connection.
		unread := must(c.Get(c.origin + "/endless"))
		c.transfer(blob)
		c.echoInParallel(blob)
		c.cancelUpload(blob)
		must(io.CopyN(io.Discard, unread.Body, 16<<20))
		unread.Body.Close()
		for string(c.ask("GET", "/open", nil)) != "0" {
			time.Sleep(10 * time.Millisecond)
		}
	}
}

func connect(origin string, version int) *client {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(must(os.ReadFile("app.crt")))
	config := &tls.Config{RootCAs: roots}
	transport := &http.Transport{TLSClientConfig: config, ForceAttemptHTTP2: version == 2}
	return &client{http.Client{Transport: transport}, origin, version}
}

func (c *client) transfer(blob []byte) {
	c.expect("download", bytes.Equal(c.ask("GET", "/blob", nil), blob))
	// MultiReader hides the length.
	checksum := c.ask("PUT", "/checksum", io.MultiReader(bytes.NewReader(blob)))
	c.expect("upload", string(checksum) == fmt.Sprintf("%x", sha256.Sum256(blob)))
}

func (c *client) echoInParallel(blob []byte) {
	var group sync.WaitGroup
	for index := 0; index < 120; index++ {
		part := blob[index : index*3001]
		group.Add(1)
		go func() {
			defer group.Done()
			c.expect("echo", bytes.Equal(c.ask("POST", "/echo", bytes.NewReader(part)), part))
		}()
	}
	group.Wait()
}

func (c *client) cancelUpload(blob []byte) {
	ctx, cancel := context.WithCancel(context.Background())
	reader, writer := io.Pipe()
	go func() {
		writer.Write(blob[:1<<20])
		cancel()
		writer.CloseWithError(context.Canceled)
	}()
	_, err := c.Do(must(http.NewRequestWithContext(ctx, "PUT", c.origin+"/checksum", reader)))
	c.expect(fmt.Sprint("cancellation: ", err), errors.Is(err, context.Canceled))
}

func (c *client) ask(method, path string, body io.Reader) []byte {
	response := must(c.Do(must(http.NewRequest(method, c.origin+path, body))))
	defer response.Body.Close()
	c.expect("status "+response.Status, response.StatusCode == 200)
	c.expect("protocol", response.ProtoMajor == c.version)
	return must(io.ReadAll(response.Body))
}

func (c *client) expect(what string, holds bool) {
	if !holds {
		panic(fmt.Sprintf("HTTP/%d to %s: wrong %s", c.version, c.origin, what))
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
