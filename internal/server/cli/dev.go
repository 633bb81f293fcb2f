package cli

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/base/durable"
	"github.com/twothirds-bft/twothirds/internal/base/loopback"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

const developmentHelp = `This replica is for development, and tolerates no fault.
  Connect:     twothirds.Dial(%q, client.Config{})
  Gateway:     twothirds key --out http.pem; twothirds http-gateway --key http.pem --genesis %s
  Status:      http://%s/status
  Start over:  stop it and delete %s
`

// DevelopmentCluster returns the node.toml of the cluster of one replica in dir. If dir does not exist, it calls create
// with two free addresses.
func DevelopmentCluster(dir string, create func(dir, listen, admin string) error) (string, error) {
	if dir == "" {
		return "", Usage(errors.New("--dev= names no directory; pass --dev or --dev=DIR"))
	}
	file := filepath.Join(dir, "replica0", "node.toml")
	if _, err := os.Lstat(dir); err == nil {
		if g, _, err := setup.ReadGenesis(filepath.Join(dir, "genesis.toml")); err != nil || len(g.Members) != 1 {
			return "", Usage(errors.Join(fmt.Errorf("%s exists and is not a cluster of one replica; name a new directory with --dev=DIR", dir), err))
		}
		return file, nil
	}
	ports, err := loopback.Listen(2)
	if err == nil {
		defer ports.Close()
		err = create(dir, ports[0].Addr().String(), ports[1].Addr().String())
	}
	if err != nil {
		return "", &ExitError{ExitFailed, err.Error()}
	}
	return file, nil
}

func (o *nodeFlags) writeDevelopmentCluster(dir, listen, admin string) error {
	if err := durable.Mkdir(dir, 0o755); err != nil {
		return err
	}
	o.founded = true
	cluster := setup.Testnet{
		Dir: dir, Listen: []configfile.Address{configfile.Address(listen)}, Admin: []configfile.Address{configfile.Address(admin)},
		Interval: 128, Level: message.FoundingLevel, InitialData: o.initialData,
	}
	if err := cluster.Write(); err != nil {
		return errors.Join(err, os.RemoveAll(dir))
	}
	return nil
}

var errInitialData = errors.New("if the rules need initial data, pass it with --initial-data FILE")

// checkDevelopment tries the first migration of a new cluster, which would otherwise fail only with the first operation.
func (o *nodeFlags) checkDevelopment(cfg pbft.Config, g *message.Genesis) error {
	if warning := editionWarning(cfg.Application, g); warning != "" {
		cfg.Logger.Warn("the application should adopt an edition", "why", warning)
	}
	store, ok := setup.StoreOf(cfg.Application)
	if !ok || !o.founded {
		return nil
	}
	o.founded = false
	if err := store.TryInitialData(g.InitialData, g.Level); err != nil {
		return fmt.Errorf("%w; %w", err, errInitialData)
	}
	return nil
}
