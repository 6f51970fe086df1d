package mustertest

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"muster"
)

// A Cluster is a client of an isolated cluster of one node.
type Cluster struct {
	*muster.Client
	// Address is the node's HOST:PORT.
	Address string
	// Env holds the NAME=value variables that point a child process at this cluster.
	Env []string
	// Web holds the URL of each web program, by name.
	Web map[string]string
}

// ClusterOptions say what a test's cluster runs. Paths are relative to the working directory.
type ClusterOptions struct {
	// Services is a services.json. Its programs run in its directory, and its queues are created.
	Services string
	// Resources is a JSON file of the databases that transactions use, as for muster --resources.
	Resources string
	// Env holds more NAME=value variables for the programs, such as the values of their secrets.
	Env []string
}

// StartCluster starts an empty cluster that no other test or cluster sees, and returns when its
// programs are ready. Their output goes to t.Log. The cluster stops when the test ends, or when this
// process ends in any way. If it cannot start, the test fails.
func StartCluster(t testing.TB, options ClusterOptions) *Cluster {
	t.Helper()
	if options.Services != "" {
		trackFiles(filepath.Dir(options.Services))
	}
	command := sandboxCommand(options)
	command.Stderr = testLog{t}
	stdin, err := command.StdinPipe()
	if err != nil {
		t.Fatalf("muster: cannot start a cluster: %v", err)
	}
	stdout, err := command.StdoutPipe()
	if err != nil {
		t.Fatalf("muster: cannot start a cluster: %v", err)
	}
	if err := command.Start(); err != nil {
		t.Fatalf("muster: cannot start a cluster: %v: install the muster command on the PATH, "+
			"or set MUSTER_BIN to its path", err)
	}
	t.Cleanup(func() {
		_ = stdin.Close()
		_ = command.Wait() // A failure to start is reported below.
	})

	line, err := bufio.NewReader(stdout).ReadBytes('\n')
	if err != nil {
		t.Fatal("muster: cannot start a cluster: muster sandbox exited")
	}
	var announced struct {
		Address, Error string
		Web            map[string]string
	}
	if json.Unmarshal(line, &announced) != nil {
		t.Fatalf("muster: cannot start a cluster: expected the output of muster sandbox, but got %q", line)
	}
	if announced.Error != "" {
		t.Fatalf("muster: cannot start a cluster: %s", announced.Error)
	}
	config := muster.Config{Addresses: []string{announced.Address}, Token: muster.NoToken}
	client, err := muster.Connect(context.Background(), config)
	if err != nil {
		t.Fatalf("muster: cannot connect to the test's cluster: %v", err)
	}
	t.Cleanup(client.Close)
	env := []string{"MUSTER_CLUSTERIP=" + announced.Address, "MUSTER_CONTEXT=none", "MUSTER_TOKEN="}
	return &Cluster{Client: client, Address: announced.Address, Env: env, Web: announced.Web}
}

// trackFiles stats the programs' files. go test reuses a cached result until a file that the test
// process itself has looked at changes.
func trackFiles(directory string) {
	_ = filepath.Walk(directory, func(_ string, info os.FileInfo, err error) error {
		if err == nil && info.IsDir() && (info.Name() == ".git" || info.Name() == "node_modules") {
			return filepath.SkipDir
		}
		return nil
	})
}

func sandboxCommand(options ClusterOptions) *exec.Cmd {
	program := os.Getenv("MUSTER_BIN")
	if program == "" {
		program = "muster"
	}
	command := exec.Command(program, "sandbox")
	if options.Resources != "" {
		command.Args = append(command.Args, "--resources="+options.Resources)
	}
	if options.Services != "" {
		command.Args = append(command.Args, "--", options.Services)
	}
	command.Env = append(os.Environ(), options.Env...)
	detach(command)
	return command
}

// testLog passes a process's output to a test's log.
type testLog struct{ t testing.TB }

func (l testLog) Write(output []byte) (int, error) {
	l.t.Logf("%s", bytes.TrimRight(output, "\n"))
	return len(output), nil
}
