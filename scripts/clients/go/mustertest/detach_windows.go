package mustertest

import "os/exec"

func detach(*exec.Cmd) {}
