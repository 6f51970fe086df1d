package muster

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"regexp"
	"strings"
)

var tokenShape = regexp.MustCompile(`^muster-1-([0-9a-f]{64})-([vjac][0-9a-f]{10}-[0-9a-f]{40})$`)

// credentials are a token, and the means to check that a server may be shown it.
type credentials struct {
	pin    string         // the SHA-256 of the CA's public key, in hex
	secret string         // the token's id and secret, as a hello carries them
	roots  *x509.CertPool // nil: trust the pinned CA
}

func newCredentials(token string, authority []byte) (*credentials, error) {
	if strings.HasPrefix(token, "@") {
		content, err := os.ReadFile(token[1:])
		if err != nil {
			return nil, fmt.Errorf("muster: cannot read the token: %w", err)
		}
		token = string(content)
	}
	match := tokenShape.FindStringSubmatch(strings.TrimSpace(token))
	if match == nil {
		return nil, errors.New("muster: invalid token: pass the output of muster token create, or @FILE")
	}
	c := &credentials{pin: match[1], secret: match[2]}
	if c.secret[0] == 'v' || c.secret[0] == 'j' {
		return nil, errors.New("muster: that token is for joining nodes: use a client token")
	}
	if authority != nil {
		if c.roots = x509.NewCertPool(); !c.roots.AppendCertsFromPEM(authority) {
			return nil, errors.New("muster: invalid authority: pass the output of muster ca --export")
		}
	}
	return c, nil
}

func (c *credentials) secure(ctx context.Context, plain net.Conn) (net.Conn, error) {
	// Certificates name members, not hosts, so verify replaces the standard check.
	config := &tls.Config{MinVersion: tls.VersionTLS13, InsecureSkipVerify: true,
		VerifyConnection: c.verify}
	socket := tls.Client(plain, config)
	err := socket.HandshakeContext(ctx)
	// A plain node answers with this alert, for which crypto/tls exports no type.
	if err != nil && strings.HasSuffix(err.Error(), "tls: handshake failure") {
		return nil, &Error{Code: "NOT_SECURED", Message: "it is not secured: omit the token", cause: err}
	}
	return socket, err
}

func (c *credentials) verify(state tls.ConnectionState) error {
	options := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool()}
	for _, certificate := range state.PeerCertificates[1:] {
		options.Intermediates.AddCert(certificate)
		if fmt.Sprintf("%x", sha256.Sum256(certificate.RawSubjectPublicKeyInfo)) == c.pin {
			options.Roots.AddCert(certificate)
		}
	}
	if c.roots != nil {
		options.Roots = c.roots
	}
	leaf := state.PeerCertificates[0]
	if _, err := leaf.Verify(options); err != nil {
		return &Error{Code: "WRONG_AUTHORITY", Message: err.Error(), cause: err}
	}
	is := func(kind string) bool {
		return len(leaf.URIs) == 1 && leaf.URIs[0].Scheme == "muster" &&
			strings.HasPrefix(leaf.URIs[0].Path, "/"+kind+"/")
	}
	if !is("voter") && !is("node") {
		return &Error{Code: "IDENTITY_MISMATCH", Message: "its certificate names no member"}
	}
	if c.secret[0] == 'a' && !is("voter") {
		return &Error{Code: "FORBIDDEN", Message: "an admin token is sent to voters only"}
	}
	return nil
}
