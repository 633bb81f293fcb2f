package history

import (
	"bytes"
	"errors"
	"fmt"
	"os"

	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// receipt is a certified result that the history must contain.
type receipt struct {
	*cert.Proof

	file    string
	verdict error
}

// receipts has the receipts that were given.
type receipts struct {
	cluster message.Digest
	list    []*receipt
	byBlock map[message.Seq][]*receipt
}

// readReceipts reads and verifies the files. Its error has an exit status.
func readReceipts(genesisFile string, origin *message.Origin, files []string) (*receipts, error) {
	members, err := cert.ReadMembers(genesisFile)
	if err != nil {
		return nil, cli.Usage(err)
	}
	all := &receipts{cluster: members.Cluster(), byBlock: make(map[message.Seq][]*receipt)}
	for _, name := range files {
		f, err := os.Open(name)
		if err != nil {
			return nil, cli.Usage(fmt.Errorf("--receipt: %w", err))
		}
		proof, err := cli.ReadProof(members, f)
		_ = f.Close()
		if err != nil {
			return nil, &cli.ExitError{Code: cli.ExitFailed, Text: whyUnverified(name, origin, err)}
		}
		r := &receipt{proof, name, fmt.Errorf("it could not be compared, because its block %d is outside the history", proof.Block())}
		all.list = append(all.list, r)
		all.byBlock[r.Block()] = append(all.byBlock[r.Block()], r)
	}
	return all, nil
}

// whyUnverified explains why a receipt has failed to verify. A restore founds a new cluster, whose genesis cannot verify
// the receipts of its predecessors. Anybody can write a predecessor's id into a receipt, so the text must not vouch for it.
func whyUnverified(file string, origin *message.Origin, err error) string {
	if origin == nil || !errors.Is(err, cert.ErrCluster) {
		return fmt.Sprintf("the receipt %s is invalid: %v", file, err)
	}
	return fmt.Sprintf("the receipt %s cannot be checked with this genesis, so it may be genuine or forged: %v\n"+
		"This cluster was restored from the backup %v of cluster %v, which ends at block %d. "+
		"If the receipt is from before the restore, run this command on that original backup, with the original cluster's genesis.toml as --genesis. "+
		"The restore has lost the operations of any later blocks.", file, err, origin.Backup, origin.Cluster, origin.Block)
}

// observe is an exec.Observer.
func (all *receipts) observe(b exec.Batch, results [][]byte) error {
	for _, r := range all.byBlock[b.Point.Seq] {
		r.verdict = all.compare(r, b, results)
	}
	return nil
}

func (all *receipts) compare(r *receipt, b exec.Batch, results [][]byte) error {
	const cause = "more than f members have signed a false receipt, or this program has other rules"
	for q := range b.Executed {
		if q.Type != message.RequestOperation || !bytes.Equal(q.Op, r.Operation()) || q.SignedDigest(all.cluster) != r.RequestDigest() {
			results = results[q.Count():]
			continue
		}
		if !bytes.Equal(results[0], r.Result()) {
			return fmt.Errorf("it has the result %+.200q, but block %d gives %+.200q; %s", r.Result(), r.Block(), results[0], cause)
		}
		return nil
	}
	return fmt.Errorf("block %d does not execute its operation %+.200q; %s", r.Block(), r.Operation(), cause)
}

// failures returns an error that names each receipt that is not confirmed.
func (all *receipts) failures() (err error) {
	for _, r := range all.list {
		if r.verdict != nil {
			err = errors.Join(err, fmt.Errorf("the receipt %s is not confirmed: %w", r.file, r.verdict))
		}
	}
	return err
}
