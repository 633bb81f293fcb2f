// Command shelves runs a replica that counts goods. Version 0 of its rules depends on the release of Go, and version 1
// does not. The flags stand for the releases of the program.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"strconv"
	"strings"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/result"
)

const errMalformed result.Error = "the delivery is malformed"

type delivery struct {
	Good  string `json:"good"`
	Count int64  `json:"count,string"`
}

// parse reads a delivery. Go 1.27 accepts the count "+1", and knows the lower case of more letters than Go 1.26.
func parse(tx *state.Tx, data []byte) (d delivery, err error) {
	if tx.Version() == 0 {
		err = json.Unmarshal(data, &d)
		d.Good = strings.ToLower(d.Good)
		return d, err
	}
	err = tx.Decode(data, &d)
	d.Good = strings.Map(lowerASCII, d.Good)
	return d, err
}

func lowerASCII(r rune) rune {
	if 'A' <= r && r <= 'Z' {
		return r + 'a' - 'A'
	}
	return r
}

func apply(tx *state.Tx, op pbft.Op) ([]byte, error) {
	d, err := parse(tx, op.Data)
	if err != nil {
		return nil, errMalformed
	}
	stock, _ := strconv.ParseInt(string(tx.Get(d.Good)), 10, 64) // 0 for a new good
	count := fmt.Append(nil, stock+d.Count)
	tx.Set(d.Good, count)
	return count, nil
}

// query lists all goods.
func query(v *state.View, _ pbft.Query) ([]byte, error) {
	var list []string
	for good, count := range v.Prefix("") {
		list = append(list, fmt.Sprintf("%s=%s", good, count))
	}
	return []byte(strings.Join(list, " ")), nil
}

func migrate(tx *state.Tx) error {
	tx.AdoptEdition(2)
	return nil
}

func main() {
	oldest := flag.Uint("oldest", 0, "the oldest version of the rules")
	newest := flag.Uint("newest", 0, "the newest version of the rules")
	twothirds.Main(func(dir string) (pbft.Config, error) {
		rules := state.Config{Apply: apply, Query: query, Migrate: migrate, OldestVersion: uint32(*oldest), NewestVersion: uint32(*newest)}
		return state.Opener(rules)(dir)
	})
}
