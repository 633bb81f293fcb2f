// Command registryctl is the client of the asset registry. It also generates a load:
//
//	twothirds bench --app ./examples/registry --ops 'exec:./registryctl load'
//
// During such a run, the query "totals" counts the operations that have succeeded. The metric
// twothirds_operations_total counts all that a replica has executed since its start.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/examples/registry/deed"
	"github.com/twothirds-bft/twothirds/state/result"
)

const usage = `usage: registryctl [--genesis FILE] [--assets N] COMMAND
  sign KEYFILE ASSET REVISION OWNER   print an operation; revision 0 registers the asset
  submit OPERATION                    print the number of its event
  query asset NAME                    print the asset's deed
  query owned OWNER [AFTER]           list up to 100 assets
  query events FROM                   list up to 100 deeds, in the order of their recording
  query totals                        count the assets and transfers
  load                                print valid operations without end`

var (
	genesis = flag.String("genesis", "net/genesis.toml", "the cluster's genesis `file`")
	assets  = flag.Uint64("assets", 16384, "the assets that load transfers in turn; use at least twice the operations in flight")
)

func main() {
	log.SetFlags(0)
	flag.Usage = func() { log.Print(usage); flag.PrintDefaults() }
	flag.Parse()
	out, err := run(flag.Arg(0), flag.Args())
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s\n", out)
}

func run(command string, args []string) ([]byte, error) {
	switch {
	case command == "sign" && len(args) == 5:
		return sign(args[1], strings.Join(args[2:], " "))
	case command == "submit" && len(args) > 1:
		return result.Decode(call((*client.Client).Do, args[1:]))
	case command == "query" && len(args) > 1:
		return call((*client.Client).Read, args[1:])
	case command == "load" && len(args) == 1 && *assets > 0:
		return nil, load(os.Stdout, *assets)
	}
	return nil, errors.New(usage)
}

func sign(keyFile, text string) ([]byte, error) {
	d, err := deed.Parse(text)
	if err != nil {
		return nil, fmt.Errorf("%q is not a name (up to 64 of A-Z a-z 0-9 . _ -), a revision and a public key", text)
	}
	key, err := crypto.LoadKey(keyFile)
	if err != nil {
		return nil, err
	}
	return d.Sign(key)
}

func call(method func(*client.Client, context.Context, []byte) ([]byte, error), words []string) ([]byte, error) {
	c, err := twothirds.Dial(*genesis, client.Config{})
	if err != nil {
		return nil, err
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	return method(c, ctx, []byte(strings.Join(words, " ")))
}
