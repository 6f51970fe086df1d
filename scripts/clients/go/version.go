package muster

import "fmt"

// clusterVersion is that of this release: 0.9.x is 9.
const clusterVersion = 9

// A greeting is a node's welcome, or its hello to a worker.
type greeting struct {
	Node         struct{ Name string }
	Version      int
	Capabilities []string
	Concurrency  int
}

func (g greeting) version() int {
	for _, each := range g.Capabilities {
		if g.Version == 0 && each == "apps-0.8" { // Release 0.8.0 sends no version.
			return 8
		}
	}
	return g.Version
}

// checkVersion returns PROTOCOL_MISMATCH for a node that is more than one release behind.
func (g greeting) checkVersion() error {
	const oldest = clusterVersion - 1
	if g.version() >= oldest {
		return nil
	}
	name := g.Node.Name
	if name == "" {
		name = "The node"
	}
	return &Error{Code: "PROTOCOL_MISMATCH", Started: new(bool), Message: fmt.Sprintf(
		"%s runs a Muster before 0.%d.0, which this library cannot use: "+
			"upgrade the cluster to 0.%[2]d.0 first, or use the library of its version", name, oldest)}
}
