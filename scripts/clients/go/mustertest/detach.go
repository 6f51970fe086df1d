//go:build !windows

package mustertest

import (
	"os/exec"
	"syscall"
)

// detach lets the node survive to stop its programs if the test's whole process group is killed.
func detach(command *exec.Cmd) { command.SysProcAttr = &syscall.SysProcAttr{Setsid: true} }
