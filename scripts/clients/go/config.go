package muster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"
)

const defaultPort = "8001"

// Config says how to reach a cluster. The zero value takes everything from the environment.
type Config struct {
	// Addresses are members, as HOST[:PORT]. Default: MUSTER_CLUSTERIP, then 127.0.0.1:8001.
	Addresses []string
	// Token is a token or "@FILE", for a secured cluster. Default: MUSTER_TOKEN, then the login
	// that MUSTER_CONTEXT names.
	Token string
	// Authority holds PEM certificates to trust instead of the CA that the token pins.
	Authority []byte
}

// NoToken is the Config.Token for an unsecured cluster, whatever MUSTER_TOKEN and MUSTER_CONTEXT say.
const NoToken = "none"

// endpoints are a validated Config.
type endpoints struct {
	addresses   []string
	credentials *credentials  // nil in a plain cluster
	timeout     time.Duration // MUSTER_TIMEOUT, or 0
}

// orDefault gives a ctx without a deadline MUSTER_TIMEOUT, or else the usual timeout.
func (e endpoints) orDefault(ctx context.Context, usual time.Duration) (context.Context, context.CancelFunc) {
	if e.timeout > 0 {
		usual = e.timeout
	}
	return orTimeout(ctx, usual)
}

func (c Config) resolve() (resolved endpoints, err error) {
	if listed := os.Getenv("MUSTER_CLUSTERIP"); len(c.Addresses) == 0 && listed != "" {
		c.Addresses = []string{listed}
	}
	if text := os.Getenv("MUSTER_TIMEOUT"); text != "" {
		timeout, err := time.ParseDuration(text)
		if err != nil || timeout < time.Millisecond {
			return resolved, fmt.Errorf("muster: invalid MUSTER_TIMEOUT %q: write it like 500ms, 5s or 1m30s", text)
		}
		resolved.timeout = clamp(timeout, 0, time.Hour)
	}
	name := os.Getenv("MUSTER_CONTEXT")
	if c.Token == NoToken {
		c.Token, name = "", "none"
	}
	if c.Token == "" && name != "none" {
		c.Token = os.Getenv("MUSTER_TOKEN")
	}
	defaults := Config{Addresses: []string{"127.0.0.1"}}
	if name != "" && name != "none" && (c.Token == "" || len(c.Addresses) == 0) {
		login, err := readLogin(name)
		if err == nil {
			defaults = login
		} else if c.Token == "" { // A given token needs no login.
			return resolved, err
		}
	}
	if c.Token == "" {
		c.Token = defaults.Token
	}
	if len(c.Addresses) == 0 {
		c.Addresses = defaults.Addresses
	}
	for _, text := range strings.Split(strings.Join(c.Addresses, ","), ",") {
		address, err := parseAddress(strings.TrimSpace(text))
		if err != nil {
			return resolved, err
		}
		resolved.addresses = append(resolved.addresses, address)
	}
	if c.Token != "" || c.Authority != nil {
		resolved.credentials, err = newCredentials(c.Token, c.Authority)
	}
	return resolved, err
}

var (
	addressShape = regexp.MustCompile(`^(?:\[([^\]]+)\]|(\w[\w.-]*)?)(?::(\d{1,5}))?$`)
	portSuffix   = regexp.MustCompile(`^(.*):\d{4,5}$`)
)

func parseAddress(text string) (string, error) {
	if strings.ContainsAny(text, "/@") || tokenShape.MatchString(text) {
		// It may hold a secret, so it is not quoted.
		return "", errors.New("muster: invalid address: write HOST or HOST:PORT, not a URL or token")
	}
	// "::1:8001" is valid IPv6, but whoever writes it means a port.
	if split := portSuffix.FindStringSubmatch(text); isIPv6(text) && (split == nil || !isIPv6(split[1])) {
		return net.JoinHostPort(text, defaultPort), nil
	}
	match := addressShape.FindStringSubmatch(text)
	if match != nil && strings.Trim(text, "0123456789") != "" && (match[1] == "" || isIPv6(match[1])) {
		host, port := match[1]+match[2], match[3]
		if port == "" {
			port = defaultPort
		}
		if number, err := strconv.ParseUint(port, 10, 16); err == nil && number > 0 {
			return net.JoinHostPort(host, port), nil
		}
	}
	return "", fmt.Errorf("muster: invalid address %q: write HOST, HOST:PORT or [IPV6]:PORT", text)
}

func isIPv6(host string) bool {
	address, err := netip.ParseAddr(host)
	return err == nil && address.Is6()
}

func readLogin(name string) (Config, error) {
	directory := filepath.Join(os.Getenv("HOME"), ".config")
	for _, variable := range []string{"APPDATA", "XDG_CONFIG_HOME"} {
		if value := os.Getenv(variable); value != "" {
			directory = value
		}
	}
	path := filepath.Join(directory, "muster.contexts.json")
	saved, err := As[struct{ Contexts map[string]Config }](os.ReadFile(path))
	if err != nil {
		return Config{}, fmt.Errorf("muster: cannot read the login %q: %w", name, err)
	}
	login, ok := saved.Contexts[name]
	if !ok {
		return Config{}, fmt.Errorf("muster: there is no login %q in %s: run muster login", name, path)
	}
	return login, nil
}
