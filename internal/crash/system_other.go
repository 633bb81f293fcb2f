//go:build !linux

package main

import (
	"errors"
	"os/exec"
)

var errNeedsLinux = errors.New("power failures need Linux")

func isolate(*exec.Cmd)         {}
func checkPowerFailures() error { return errNeedsLinux }

// disk exists only on Linux.
type disk struct{}

func newDisk(string) (*disk, error) { return nil, errNeedsLinux }
func (*disk) unmount() error        { return errNeedsLinux }
func (*disk) remount() error        { return errNeedsLinux }
func (*disk) sync() error           { return errNeedsLinux }
func (*disk) cutPower() error       { return errNeedsLinux }
