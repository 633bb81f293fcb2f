package mempool

import abci "github.com/cometbft/cometbft/abci/types"

// Contents describes the transactions in a mempool that have passed CheckTx.
type Contents struct {
	Len    int
	Bytes  int64
	Oldest [][]byte // must not be modified
}

// Contents lists at most limit transactions. It waits for a CheckTx or a Commit in progress.
func (p *Pool) Contents(limit int) (c Contents) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, t := range p.queue {
		if t.left {
			continue
		}
		if c.Len, c.Bytes = c.Len+1, c.Bytes+int64(len(t.bytes)); c.Len <= limit {
			c.Oldest = append(c.Oldest, t.bytes)
		}
	}
	return c
}

// Usage is how much of a mempool's capacity is taken, also by transactions that wait for CheckTx.
type Usage struct{ Txs, TxsMax, Bytes, BytesMax int }

// Usage never waits for the application.
func (p *Pool) Usage() Usage {
	p.reserved.Lock()
	defer p.reserved.Unlock()
	return Usage{p.reserved.txs, p.cfg.TxsMax, p.reserved.bytes, p.cfg.BytesMax}
}

// Check calls CheckTx without adding the transaction. As in CometBFT, that may change the application's check state.
func (p *Pool) Check(tx []byte) (*abci.ResponseCheckTx, error) {
	if err := fits(tx, p.view()); err != nil {
		return nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.refresh()
	c := p.app.CheckTxs([][]byte{tx}, abci.CheckTxType_New)[0]
	return c.Response, c.Err
}
