package gateway

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	ctypes "github.com/cometbft/cometbft/rpc/core/types"
	"github.com/cometbft/cometbft/types"

	"github.com/twothirds-bft/twothirds/abci/internal/mempool"
	"github.com/twothirds-bft/twothirds/abci/internal/relay"
	"github.com/twothirds-bft/twothirds/abci/internal/rpc"
)

// sendToOne serves a chain that does not take turns yet. There, a transaction that two validators hold
// is executed twice, so it goes to another validator only if the previous one has certainly not taken it.
func (g *gateway) sendToOne(ctx context.Context, tx types.Tx) error {
	request, said := encode("broadcast_tx_sync", args{"tx": listed([]byte(tx)), rpc.MinHeight: g.floor.Load()}), make(verdicts)
	for _, r := range g.candidates(tx) {
		check, err := callForClient[ctypes.ResultBroadcastTx](ctx, r, request)
		switch refused, _ := errors.AsType[*refusal](err); {
		case err == nil && check.Code == 0:
			return nil
		case err == nil:
			said[r.id] = relay.Report{State: relay.Refused, Code: check.Code, Codespace: check.Codespace, Log: check.Log}
			if confirmed, ok := errors.AsType[*checkError](said.refusal(g.cluster.Members())); ok {
				return confirmed
			}
		case refused != nil && strings.Contains(refused.text, mempool.ErrDuplicate.Error()):
			return fmt.Errorf("%w, says replica %d; only the route tx confirms it", mempool.ErrDuplicate, r.id)
		case refused != nil && !strings.Contains(refused.text, mempool.ErrUnknown.Error()), errors.Is(err, errNotSent):
			said[r.id] = relay.Report{State: relay.Refused, Log: err.Error()}
		default:
			return fmt.Errorf("%w: it went to replica %d: %w", mempool.ErrUnknown, r.id, err)
		}
	}
	return said.refusal(g.cluster.Members())
}

// rotation is how long a transaction has the same first choice, whose mempool recognizes a duplicate. After that the
// choice moves on, so that a client that sends it again gets past a censor.
const rotation = 30 * time.Second

// candidates returns the voters in the order in which they are offered a transaction.
func (g *gateway) candidates(tx types.Tx) []*replica {
	voters, first := g.voters(g.cluster.Members()), int(tx.Hash()[0])+int(time.Now().UnixNano()/int64(rotation))
	var ready, others []*replica
	for i := range voters {
		r := voters[(first+i)%len(voters)]
		if s := r.state(); s.down == nil && !s.held {
			ready = append(ready, r)
		} else {
			others = append(others, r)
		}
	}
	return slices.Concat(ready, others)
}
