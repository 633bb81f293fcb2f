// Package setuptest writes the files of clusters that tests start on loopback.
package setuptest

import (
	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/base/loopback"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Write writes the configuration of a cluster of n replicas, without status pages, to a new directory.
func Write(dir string, n int) error { return WriteAtLevel(dir, n, message.FoundingLevel) }

// WriteAtLevel is like Write for a cluster that an earlier release has founded.
func WriteAtLevel(dir string, n int, level uint32) error {
	ports, err := loopback.Listen(n)
	if err != nil {
		return err
	}
	defer ports.Close()
	cluster := setup.Testnet{Dir: dir, Interval: 16, Level: level}
	for _, l := range ports {
		cluster.Listen = append(cluster.Listen, configfile.Address(l.Addr().String()))
	}
	return cluster.Write()
}
