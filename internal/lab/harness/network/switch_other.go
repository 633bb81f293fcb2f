//go:build !linux

package network

import (
	"errors"
	"os"
)

func (s *Switch) open() error { return errors.ErrUnsupported }

func inNamespace(*os.File, func() error) error { return errors.ErrUnsupported }
